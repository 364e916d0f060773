package diagnose

import (
	"testing"
	"testing/fstest"

	"brownout/internal/run"
)

func TestTimelineIncludesStackSamplesAndIgnoresFaultEvents(t *testing.T) {
	accounts, err := Timeline(fstest.MapFS{
		run.TelemetryFile: asJSONLines(t, scriptedRun{seconds: 4}.samples()...),
		run.StacksFile:    asJSONLines(t, gcStackSamples(secs(0, 4), 0.5)...),
		run.EventsFile:    asJSONLines(t, run.Event{Type: "fault.that.cannot.be.read"}, loadEndedAt(4e9)),
	}, 2)
	if err != nil {
		t.Fatal(err)
	}
	var windows []run.Span
	for _, a := range accounts {
		windows = append(windows, run.Span{Start: a.Start, End: a.End})
		assertEqual(t, "time in GC", a.Nodes[0].Time[run.InGC], 0.5)
	}
	assertEqual(t, "windows", windows, []run.Span{secs(0, 2), secs(2, 4)})
}
