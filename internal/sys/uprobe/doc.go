// Package uprobe stops a process at the entry of a function, with a uprobe and a few BPF instructions.
//
// Probes are perf events on a file, so they apply to processes that start later, and the kernel removes them when this
// process exits. Processes outside the selected PID namespace that call the function take a trap and continue.
package uprobe
