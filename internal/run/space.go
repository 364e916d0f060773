package run

// SpaceShort is the event of a run directory whose file system runs out of space. It has Text and [SpaceData].
const SpaceShort EventType = "disk.short"

// SpaceData is the data of a [SpaceShort] event.
type SpaceData struct {
	Within int64 `json:"within_ns"`  // time since the last check that found enough space
	Free   int64 `json:"free_bytes"` // available to an unprivileged process
	// Stopped means that the run was ended for it. Otherwise only a large allocation of a node may have failed.
	Stopped bool `json:"stopped"`
}
