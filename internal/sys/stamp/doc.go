// Package stamp sends and receives UDP datagrams in batches, with the kernel's receive timestamps.
//
// It bypasses the runtime's poller: a wake-up per datagram would cost more, and disturb the measurement more, than the
// datagram itself.
package stamp
