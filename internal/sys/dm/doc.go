// Package dm creates loop devices and, on top of them, device-mapper devices, by ioctl
// (Documentation/admin-guide/device-mapper).
package dm
