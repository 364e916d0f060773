// Package link creates the devices of a private network by netlink and ioctl: veth pairs, a bridge and a TAP, with
// their addresses and permanent neighbours.
//
// Operations go through a [Conn], a netlink socket inside one namespace, so that a forgotten argument can never change
// the host's own devices. Devices are destroyed with their namespace, so nothing needs to be reverted.
package link
