package stats

import (
	"fmt"
	"io"
	"time"

	hdr "github.com/HdrHistogram/hdrhistogram-go"
)

// A Log writes distributions in the format that HdrHistogram's tools read.
type Log struct{ out *hdr.HistogramLogWriter }

// NewLog writes the header of a histogram log to w. started is the wall-clock start time, or zero if it is unknown.
// comment is free text for the header.
func NewLog(w io.Writer, started time.Time, comment string) (*Log, error) {
	l := &Log{hdr.NewHistogramLogWriter(w)}
	for _, write := range []func() error{
		func() error { return l.out.OutputComment("[" + comment + "]") },
		l.out.OutputLogFormatVersion,
		func() error {
			if started.IsZero() {
				return nil
			}
			return l.out.OutputStartTime(started.UnixMilli())
		},
		l.out.OutputLegend,
	} {
		if err := write(); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// Add writes the histogram of the interval from start to end, relative to the log's start. The tag may have neither
// spaces nor commas.
func (l *Log) Add(tag string, start, end time.Duration, h *Hist) error {
	h.convertToHDR()
	h.hdr.SetTag(tag)
	h.hdr.SetStartTimeMs(start.Milliseconds())
	h.hdr.SetEndTimeMs(end.Milliseconds())
	if err := l.out.OutputIntervalHistogram(h.hdr); err != nil {
		return fmt.Errorf("%s from %v: %w", tag, start, err)
	}
	return nil
}
