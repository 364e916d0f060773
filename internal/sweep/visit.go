package sweep

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/run"
)

// A Visit is the time that a cluster spent at one setting.
type Visit struct {
	Setting
	Block int    `json:"block"`          // from 0
	Try   int    `json:"try"`            // from 1, of this setting in this block
	Run   string `json:"run,omitempty"`  // its directory, below that of the sweep
	Host  string `json:"host,omitempty"` // the machine, by a word that no other has

	Unfit         string      `json:"unfit,omitempty"` // why its numbers do not count; empty if they do
	Verdict       run.Verdict `json:"verdict"`
	Phases        []run.Phase `json:"phases"`
	Foreign       float64     `json:"foreign_cpu"` // share of the host's CPU time that others took in the baseline or the fault, whichever is more, 0..1
	LeaderChanges int         `json:"leader_changes"`
	Took          int64       `json:"took_ns"` // with all that is around it

	Offered map[string]float64 `json:"offered_per_s,omitempty"` // see [offered]

	dir string // of its run
}

// Dir is the directory of the run, once it was read from there.
func (v Visit) Dir() string { return v.dir }

func (v Visit) phase(name string) (run.Phase, bool) {
	i := slices.IndexFunc(v.Phases, func(p run.Phase) bool { return p.Name == name })
	if i < 0 {
		return run.Phase{}, false
	}
	return v.Phases[i], true
}

// overhead is what a run takes beside its phases, until one has told: nodes that start, final
// reads, the judgement.
const overhead = 10 * time.Second

// Long prints a time that need not be exact.
func Long(ns float64) string {
	d := time.Duration(ns)
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case d < 2*time.Hour:
		return fmt.Sprintf("%.0f min", d.Minutes())
	case d < 48*time.Hour:
		return fmt.Sprintf("%.1f h", d.Hours())
	}
	return fmt.Sprintf("%.0f days", d.Hours()/24)
}
