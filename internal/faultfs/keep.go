package faultfs

// Keep selects the extra kinds of power loss that a journal must support.
type Keep struct {
	Torn  bool // a prefix of each file's last write may survive
	Names bool // names in unsynced directories may be lost
}

// Layer is the directory, below the root, that holds a container's writable layer.
const Layer = ".layer"
