package faultfs

// Keep selects the extra kinds of power loss that slowfs must be able to simulate, besides the loss of all unsynced
// data.
type Keep struct {
	Torn  bool // torn writes: a prefix of each file's last write may survive
	Names bool // lost names: entries of unsynced directories may be rolled back
}

// ContainerLayerDir is the directory, below the root, that holds a container's writable layer.
const ContainerLayerDir = ".layer"
