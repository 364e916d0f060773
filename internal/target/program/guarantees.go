package program

import (
	"strings"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/kind"
)

// GuaranteeSettings lists the fields that a scenario can set in target.guarantees.
var GuaranteeSettings = []kind.Setting{
	{
		Name: "consistency", Type: kind.Enum, Choices: []string{"linearizable", "stale_reads"},
		Doc: "what your program guarantees for reads. With `linearizable`, every read returns the latest " +
			"write, on any replica unless you set `workload.endpoints`. With `stale_reads`, " +
			"a read may return an older value",
	},
	{
		Name: "durability", Type: kind.Enum, Choices: []string{"always", "unless_power_loss", "none"},
		Doc: "whether your program guarantees to keep acknowledged writes: `always`, except after a power loss " +
			"(`unless_power_loss`), or not at all (`none`)",
	},
	{
		Name: "revisions", Type: kind.Enum, Choices: []string{"consecutive"},
		Doc: "write `consecutive` if each write raises the store's revision number by exactly one, and nothing " +
			"else changes that number",
	},
	{
		Name: "isolation", Type: kind.Enum,
		Choices: []string{
			"read_uncommitted", "read_committed", "snapshot_isolation", "serializable",
			"strict_serializable",
		},
		Doc: "the isolation level that your program guarantees for transactions. brownout checks the `txn` " +
			"workload against this level, unless `expect` names another",
	},
	workloadGuaranteeSetting("watch"), workloadGuaranteeSetting("lease"), workloadGuaranteeSetting("stream"),
	workloadGuaranteeSetting("queue"),
}

func workloadGuaranteeSetting(workload string) kind.Setting {
	return kind.Setting{
		Name: workload, Type: kind.Enum, Choices: []string{"always", "unless_power_loss", "none"},
		Doc: "whether your program guarantees the properties that the `" + workload + "` workload checks: " +
			"`always`, except after a power loss (`unless_power_loss`), or not at all (`none`)",
	}
}

// workloadClaim returns the claim that a scenario declares for a workload, or nil.
func workloadClaim(declared map[string]string, workload string) *run.Claim {
	text := "the scenario declares that the program keeps the guarantees of a " + workload
	switch declared[workload] {
	case "always":
		return new(kind.Promised(text))
	case "unless_power_loss":
		return new(kind.Promised(text+" unless a node loses power", kind.PowerLossFaults...))
	case "none":
		return new(kind.NotPromised("the scenario declares no guarantees for a " + workload))
	}
	return nil
}

// AllowsStaleReads reports whether the scenario declares that a read of p may return an old value.
func AllowsStaleReads(p *plan.Program) bool { return p.Guarantees["consistency"] == plan.StaleReads }

// IsLinearizable reports whether the scenario declares that each read of p returns the latest write.
func IsLinearizable(p *plan.Program) bool { return p.Guarantees["consistency"] == "linearizable" }

// Guarantees returns the claims that a scenario declares.
func Guarantees(declared map[string]string) run.Guarantees {
	const (
		prefix = "the scenario declares that the program "
		add    = "to declare what the program guarantees, add target.guarantees: "
	)
	g := run.Guarantees{
		Consistency: kind.Undeclared(add + "{consistency: linearizable} or {consistency: stale_reads}"),
		Durability:  kind.Undeclared(add + "{durability: always}, unless_power_loss or none"),
		Watch:       workloadClaim(declared, "watch"), Lease: workloadClaim(declared, "lease"),
		Stream: workloadClaim(declared, "stream"), Queue: workloadClaim(declared, "queue"),
		Consecutive: declared["revisions"] == "consecutive",
	}
	if level := declared["isolation"]; level != "" {
		g.Isolation = strings.ReplaceAll(level, "_", " ")
		g.Txn = new(kind.Promised(prefix + "provides the level " + g.Isolation))
	}
	switch declared["consistency"] {
	case "linearizable":
		g.Consistency = kind.Promised(prefix + "is linearizable")
		g.Durability = kind.Promised(prefix + "is linearizable, which rules out lost writes")
	case "stale_reads":
		g.Consistency = kind.NotPromised(prefix + "may return stale reads")
	}
	switch declared["durability"] {
	case "always":
		g.Durability = kind.Promised(prefix + "keeps every acknowledged write")
	case "unless_power_loss":
		g.Durability = kind.Promised(prefix+"keeps acknowledged writes unless a node loses power",
			kind.PowerLossFaults...)
	case "none":
		g.Durability = kind.NotPromised(prefix + "may lose acknowledged writes")
	}
	return g
}
