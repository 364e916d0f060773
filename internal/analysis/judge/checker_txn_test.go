package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

func TestTxnGuaranteeIsBrokenOnlyIfDocumentedLevelIsViolated(t *testing.T) {
	g := &run.Guarantees{
		Txn: &run.Claim{Promised: run.PromisedYes}, Isolation: "snapshot isolation",
		Durability: run.Claim{Promised: run.Undeclared},
	}
	for _, tt := range []struct {
		strongest string
		other     run.Reason
		want      string
	}{
		{"snapshot isolation", "", run.GuaranteeNotPromised},
		{"read committed", "", run.GuaranteeBroken},
		{"none", "", run.GuaranteeBroken},
		{"read uncommitted", run.WriteLost, run.GuaranteeUndeclared},
	} {
		j := &judgement{rec: &record.Record{}, checks: []run.Check{{Reason: tt.other}}}
		got := j.assessTxnViolation(g, run.Check{Strongest: tt.strongest, Violations: []run.Conflict{{}}})
		if got.Verdict != tt.want {
			t.Errorf("%+v: %+v", tt, got)
		}
	}
}
