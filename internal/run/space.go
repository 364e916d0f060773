package run

// DiskSpaceLow records that the file system of the run directory is running out of space. Text describes the shortage,
// and Data is a [SpaceData].
const DiskSpaceLow EventType = "disk.short"

// SpaceData is the data of a [DiskSpaceLow] event.
type SpaceData struct {
	SinceLastOKNS int64 `json:"within_ns"`  // time since the last check that found enough space
	Free          int64 `json:"free_bytes"` // space available to an unprivileged process
	// Stopped is set if the run was ended because of the shortage. Otherwise the only possible effect is that a large
	// allocation by a node failed.
	Stopped bool `json:"stopped"`
}
