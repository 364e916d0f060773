package trace

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// throttled is the code of a [stagefile.Still] that the node's quota explains. Nodes cannot tell it
// themselves: they see that they had no CPU, and on some kernels only that they did not run.
const throttled = 0x40

// busy is how much the host's CPUs had worked until a time.
type busy struct {
	t           int64
	busy, total float64
}

// readTelemetry marks the times in which nodes could not run while the kernel counted
// periods in which their quota was used up, and keeps how busy the host was.
func (n *Notes) readTelemetry(fsys fs.FS) error {
	f, err := fsys.Open(run.TelemetryFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	n.host = nil
	type seen struct {
		t     int64
		count float64
		next  int // of the node's still
	}
	last := map[string]*seen{}
	group, host := fmt.Appendf(nil, `"source":%q`, run.CgroupSource), fmt.Appendf(nil, `"source":%q`, run.HostSource)
	in := bufio.NewReaderSize(f, 1<<16)
	for {
		line, err := in.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil // a line without its end is of a run that was cut short
		}
		if err != nil {
			return fmt.Errorf("read %s: %w", run.TelemetryFile, err)
		}
		if !bytes.Contains(line, group) && !bytes.Contains(line, host) {
			continue
		}
		var s run.Sample
		if err := json.Unmarshal(line, &s); err != nil {
			return fmt.Errorf("%s: %w", run.TelemetryFile, err)
		}
		if total := s.Values[run.HostTotalTime]; s.Source == run.HostSource && total > 0 {
			n.host = append(n.host, busy{s.T, s.Values[run.HostBusyTime], total})
		}
		count, ok := s.Values[run.CgroupThrottled]
		nd := n.nodes[s.Node]
		if !ok || nd == nil {
			continue
		}
		was := last[s.Node]
		if was == nil {
			last[s.Node] = &seen{t: s.T, count: count}
			continue
		}
		// The period may have ended after the node could run again, or the last sample was taken.
		for ; was.next < len(nd.still) && nd.still[was.next].T[stagefile.StillFrom] < s.T; was.next++ {
			r := &nd.still[was.next]
			if count > was.count && r.T[stagefile.StillUntil] > was.t &&
				(r.Code == stagefile.NoCPU || r.Code == stagefile.Stopped) {
				r.Code = throttled
			}
		}
		was.t, was.count = s.T, count
	}
}
