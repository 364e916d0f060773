package expect

import "brownout/internal/run"

// OfActions returns operator actions as periods of expectations. Their recovery is not measured.
func OfActions(actions []run.Action) (out []Fault) {
	for _, a := range actions {
		out = append(out, Fault{Fired: a.Done > 0, Fault: run.Fault{
			ID: a.ID, Kind: a.Kind, Bit: a.Verified, Why: a.Why, Start: a.Start, End: a.End, Healed: run.HealedYes,
			Recovery: -1,
		}})
	}
	return out
}
