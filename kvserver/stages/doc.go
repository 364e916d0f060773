// Package stages records when requests pass each stage of a kvserver node, and when the node stalls. The file format
// is defined and documented in package stagefile, which has no dependency on the kernel.
package stages
