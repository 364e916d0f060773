// Package progress decides whether the store kept acknowledging writes, or hung.
//
// progress.go finds the longest gap without a fault, as http.go and tool.go do for those loads. partitions.go decides
// whether a connected majority stalled. The other files find the gaps that are not the store's: a starved load, a
// backlog, a crashed client program or a stall of the host.
package progress
