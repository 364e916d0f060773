package faultfs

// Keep says for which power losses a journal keeps what they need, beside the usual one.
type Keep struct {
	Torn  bool // a part of the last write to each file may survive
	Names bool // names may be lost whose directory was not synced
}
