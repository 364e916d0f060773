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

func TestTimelineShowsDiskWaitOnlyWhileDiskIsSlow(t *testing.T) {
	files, table := longRunWithSlowDisk(100e9, []run.Span{{Start: 40e9, End: 60e9}})
	defer table.Close()
	files[run.EventsFile].Data = append(files[run.EventsFile].Data,
		`{"t_ns":100000000000,"type":"node.started","node":"n9"}`+"\n"...)
	got, err := Timeline(files, 5)
	if err != nil || len(got) != 5 {
		t.Fatalf("%d accounts, want 5: %v", len(got), err)
	}
	for i, a := range got {
		want := 0.015 + 0.4*float64(btoi(i == 2))
		if n := a.Nodes[0]; n.Node != "n1" || n.Time[run.InDisk] < want-0.03 || n.Time[run.InDisk] > want+0.03 {
			t.Errorf("window %d: %+v, want %v in the disk", i, n, want)
		}
	}
}
