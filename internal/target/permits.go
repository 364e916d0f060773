package target

import (
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// Permitted says which anomalies a store's guarantees permit under the faults of a plan.
type Permitted struct{ StaleReads, LostWrites bool }

// PermittedIn returns the anomalies that the plan's run may show without breaking a guarantee. A guarantee that nobody
// has declared permits none.
func PermittedIn(p *plan.Plan) Permitted {
	isWaived := func(claim run.Claim) bool {
		voids := func(f plan.Fault) bool {
			voidsByExit := slices.Contains(claim.Except, run.AnyExit) && f.Effects().Any(plan.EndsProcess)
			return voidsByExit || claim.Excepts(f.Kind)
		}
		return claim.Promised == run.PromisedNo || slices.ContainsFunc(p.Faults, voids)
	}

	guarantees := Guarantees(p.Target)
	return Permitted{StaleReads: isWaived(guarantees.Consistency), LostWrites: isWaived(guarantees.Durability)}
}

// SurvivableCrash returns a kill instead of a kind of fault that loses unsynced data, if the store need not keep its
// writes in that. It returns any other kind unchanged.
func SurvivableCrash(t plan.Target, kind string) string {
	if plan.EffectsOf(kind, nil).Any(plan.LosesUnsyncedData) && Guarantees(t).Durability.Excepts(kind) {
		return "process.kill"
	}
	return kind
}
