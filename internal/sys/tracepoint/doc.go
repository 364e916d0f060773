// Package tracepoint counts where threads wait, with BPF programs on the kernel's tracepoints.
//
// The programs are written as instructions and take the layout of kernel structures from BTF, so they need neither a
// compiler nor tracefs. They only read: no observed process is stopped or changed. Nothing is pinned, so the kernel
// removes all of it when the process exits.
package tracepoint
