package target

import (
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/sqldb"
	"brownout/internal/workload/catalog"
)

// GuaranteesForLoad returns the result of [Guarantees], extended with the isolation level that an SQL database
// documents for the transactions of the load l.
func GuaranteesForLoad(t plan.Target, l plan.Load) *run.Guarantees {
	all := Guarantees(t)
	for _, g := range t.NodeGroups() {
		p := t.Of(g).Program
		if l.Kind != catalog.Transactions || all.Isolation != "" || p == nil || !plan.ProtocolOf(p.Client...).SQL {
			continue
		}
		level, claim := sqldb.DocumentedIsolation(p.Client[0], l, t.Layout().Replicas())
		all.Isolation = string(level)
		if all.Txn == nil {
			all.Txn = &claim
		}
	}
	return all
}
