// Package capture captures the frames of devices in other network namespaces, with the kernel's timestamps. It uses
// packet(7) sockets.
package capture
