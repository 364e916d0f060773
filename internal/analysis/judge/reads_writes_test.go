package judge

import (
	"testing"

	"brownout/internal/run"
)

func TestReadsAndWritesAreMeasuredApartAlsoForOlderResults(t *testing.T) {
	files := newHealthyRun().files(t)
	res := mustJudge(t, files)
	during := res.Periods[0].ReadWriteLatency
	if during.Reads.P50 > 4*ms || during.Writes.P50 < 20*ms ||
		during.Reads.N+during.Writes.N != res.Periods[0].Ops.Response.N {
		t.Errorf("during the fault: %+v, want fast reads and slow writes", during)
	}
	older := mustJudge(t, files)
	older.Periods[0].ReadWriteLatency = run.ReadWriteLatency{}
	for i := range older.Phases {
		older.Phases[i].ReadWriteLatency = run.ReadWriteLatency{}
	}
	if err := AddReadWriteLatency(t.Context(), files, &older); err != nil {
		t.Fatal(err)
	}
	assertEqual(t, "periods", older.Periods, res.Periods)
	assertEqual(t, "phases", older.Phases, res.Phases)
}
