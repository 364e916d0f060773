// Package mount builds a process's root file system in its own mount namespace: read-only views of the host, tmpfs,
// /proc and a few devices.
//
// Every function changes the caller's mount namespace. Callers must be started with CLONE_NEWNS and call [MakePrivate]
// first; the mounts are then invisible outside and vanish with the namespace. The package creates no namespaces and
// undoes nothing.
package mount
