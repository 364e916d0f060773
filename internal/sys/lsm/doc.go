// Package lsm deals with the host's Linux security modules, AppArmor and SELinux. It keeps AppArmor's profiles from
// attaching to sandboxed programs, and reports the accesses that either module denies.
package lsm
