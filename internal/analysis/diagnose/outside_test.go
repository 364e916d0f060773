package diagnose

import (
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A crash, a pause or a memory shortage is still reported, because throttling cannot cause it.
func TestDiagnosisIsInconclusiveIfBrownoutItselfWasCPUThrottled(t *testing.T) {
	const distorted = "an outer CPU quota throttled brownout for 25 % of the time"
	for _, tt := range []struct {
		name      string
		throttled float64
		suspects  []run.Suspect
		want      string
	}{
		{"no suspect", 0.25, nil, distorted},
		{
			"a disk before a crash", 0.25,
			[]run.Suspect{{Culprit: run.CulpritDisk}, {Culprit: run.CulpritDown}},
			distorted,
		},
		{"a crash", 0.25, []run.Suspect{{Culprit: run.CulpritDown}}, ""},
		{"a pause", 0.25, []run.Suspect{{Culprit: run.CulpritPause}}, ""},
		{"memory", 0.25, []run.Suspect{{Culprit: run.CulpritMemory}}, ""},
		{"throttled only a tenth of the time", 0.1, nil, ""},
	} {
		got := (&Observations{}).externalDistortion(&finding{outerThrottledShare: tt.throttled}, tt.suspects)
		assertEqual(t, tt.name, got, tt.want)
	}
}

// The failure must take up more than a tenth of the requests' time.
func TestClientCrashInvalidatesDiagnosis(t *testing.T) {
	// The failed operation takes 0.5 s, and a restart of the client takes another 0.5 s.
	for _, tt := range []struct {
		name      string
		failure   history.ClientFailure
		otherTime int64
		want      string
	}{
		{"a crash", history.ClientExited, 9e9, "the client failed, so the latencies are not the store's"},
		{"a crash that costs exactly a tenth", history.ClientExited, 9.5e9, ""},
		{"a silent client may be waiting for the store", history.ClientNoReply, 1e9, ""},
	} {
		o := &Observations{table: history.NewTable([]history.Op{
			{ID: 1, Kind: history.Put, Outcome: history.Unknown, Return: 0.5e9, Error: string(tt.failure)},
			{ID: 2, Kind: history.Put, Outcome: history.OK, Return: tt.otherTime},
		})}
		f := &finding{Span: run.Span{Start: 0, End: 10e9}}
		assertEqual(t, tt.name, o.externalDistortion(f, nil), tt.want)
	}
}
