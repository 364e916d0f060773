package checker

import (
	"fmt"

	"brownout/internal/history"
)

// durabilityFinding returns the finding [Durable]. If the run had a crash, only writes from before the crash count as
// evidence.
func (k *KeyValue) durabilityFinding(d DurabilityResult) Finding {
	f := Finding{Name: Durable, Verdict: d.Verdict, Evidence: Evidence{d.Kept, "writes read back"}}
	f.Main = k.durability.staleReadsAllowed
	missing := "no acknowledged write was read back"
	crashed := len(k.durability.crashes) > 0
	if crashed && !k.Unaudited {
		f.Evidence = Evidence{d.Survived, "writes read back after a crash or failover"}
		missing = "no write from before the crash or failover was read back after it; lengthen timeline.baseline"
	}
	if d.Acknowledged == 0 {
		f.Evidence.N = 0
		missing = "no write was acknowledged"
	}
	switch d.Verdict {
	case Lost:
		f.Verdict = Illegal
		f.Why = fmt.Sprintf("%d acknowledged writes %s: %s", len(d.Lost)+d.Unlisted, d.describeLosses(), d.Lost[0].Text)
		first := d.Lost[0]
		f.Conflicts = []Conflict{{Key: first.Key, Label: "lost write", Ops: []int64{first.Op}, Text: first.Text}}
	case Unknown:
		f.Why = "durability undecided: " + d.Why
	default:
		if crashed && k.Unaudited {
			f.Caveat = "a loss that was overwritten is not visible"
			f.Note = "keys were read only at the end, so " + f.Caveat
		} else if crashed {
			f.Note = fmt.Sprintf("%d across a crash or failover", d.Survived)
		}
		f.Why = f.WithNote(fmt.Sprintf("%d acknowledged writes kept", d.Kept))
	}
	return f.RequireEvidence(missing)
}

func (d DurabilityResult) describeLosses() string {
	return history.DescribeLosses(len(d.Lost)+d.Unlisted, d.MayBeStale)
}
