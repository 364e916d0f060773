package netns

// A TOS is the type-of-service byte of an IPv4 packet. The link emulator recognizes probes by it, so that they take no
// bandwidth from other traffic.
type TOS uint8

// The probes' values are code points that RFC 2474 reserves for local use.
const (
	DefaultTOS TOS = 0
	ProbeTOS   TOS = 59 << 2
	TrainTOS   TOS = 55 << 2 // back-to-back probes that measure a bandwidth
)
