package judge

import (
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// doubtDiskSpace returns a doubt if the host's disk ran out of space. It lasts from the last sample with enough space.
func (j *judgement) doubtDiskSpace() doubts {
	d := doubt{Finding: findings.Finding{Reason: run.DiskFull}, explains: brokenNode, isWarning: true}
	for _, e := range j.rec.Events {
		if e.Type != run.DiskSpaceLow {
			continue
		}

		space, _ := run.Unpack[run.SpaceData](e) // the event was validated when it was read
		if isFirst := d.Why == ""; isFirst {
			d.span = since(e.T - space.SinceLastOKNS)
		}
		d.Why = e.Text
		if e.T > 0 {
			d.Why += " at " + quantity.TimeOffset(e.T)
		}

		if space.Stopped {
			d.Why += "; the run was stopped"
			d.explains |= incompleteRun
			d.forbidsPass = true
			break
		}
	}
	return doubts{d}
}
