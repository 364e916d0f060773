package checker

import "fmt"

func (d DurabilityResult) finding() Finding {
	f := Finding{Name: Durable, Verdict: d.Verdict, Evidence: Evidence{d.Acknowledged, "acknowledged writes"}}
	switch d.Verdict {
	case Lost:
		f.Verdict = Illegal
		f.Why = fmt.Sprintf("%d acknowledged writes lost: %s", len(d.Lost)+d.Unlisted, d.Lost[0].Text)
		first := d.Lost[0]
		f.Conflicts = []Conflict{{Key: first.Key, Label: "lost write", Ops: []int64{first.Op}, Text: first.Text}}
	case Unknown:
		f.Why = "durability undecided: " + d.Why
	default:
		f.Why = fmt.Sprintf("%d acknowledged writes kept", d.Acknowledged)
	}
	return f.RequireEvidence("no write was acknowledged")
}
