package progress

import (
	"time"

	"brownout/internal/run"
)

const (
	ms = int64(time.Millisecond)
	s  = int64(time.Second)
)

func throttledCPUInterval(start, end int64, share float64) run.HostCPUInterval {
	return run.HostCPUInterval{Span: run.Span{Start: start, End: end}, Throttled: share, Quota: "a quota of 1 CPU"}
}
