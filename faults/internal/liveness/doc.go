// Package liveness samples a liveness signal of each node and records the gaps in it. All signals except [PingSignal]
// come from the kernel, so they work for any program and send it no requests.
package liveness
