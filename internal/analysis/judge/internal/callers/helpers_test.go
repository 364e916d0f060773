package callers

import "time"

const (
	ms = int64(time.Millisecond)
	s  = int64(time.Second)
)
