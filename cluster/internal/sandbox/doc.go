// Package sandbox is pid 1 of a node. It knows one node's files and processes, and nothing of a cluster.
//
// Package cluster starts [InitMain] in new namespaces, and sends it the requests of protocol_linux.go over a socket
// pair. Init stays outside the node's cgroup, so the node's limits and freezer do not affect it. It does this:
//
//   - builds the root directory from tmpfs and read-only views of the host (rootfs_linux.go, machine_linux.go), or
//     from an image (container_linux.go, volume_linux.go, launch_linux.go)
//   - serves the disk with slowfs (disk_linux.go), and the system calls that seccomp intercepts (trap_linux.go)
//   - starts the target without privileges (spawn_linux.go), and further commands (jobs_linux.go)
//   - copies their output to the logs (output_linux.go), and reaps them (init_linux.go)
//   - starts the ptrace helper for faults on clocks and functions (tracer_linux.go)
package sandbox
