package tool

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// k6Dropped has the form in which k6 1.2.3 reports a dropped iteration.
const k6Dropped = `{"metric":"dropped_iterations","type":"Point",` +
	`"data":{"time":"2030-01-01T00:00:04Z","value":1,"tags":{"scenario":"s"}}}`

func TestDroppedRequestsCountInTheIntervalInWhichTheyWereDue(t *testing.T) {
	for _, tt := range []struct {
		name                  string
		counts, skipped, want []int
	}{
		{"reported after a stall", []int{100, 50, 0, 0, 50}, []int{0, 0, 0, 0, 300}, []int{0, 50, 100, 100, 50}},
		{"reported at once", []int{100, 50, 0, 0, 50}, []int{0, 50, 100, 100, 50}, []int{0, 50, 100, 100, 50}},
		{"random arrivals", []int{100, 85, 100}, []int{0, 0, 15}, []int{0, 0, 15}},
	} {
		p, _ := newOutputParser(plan.Output{})
		got := make([]int, len(tt.counts))
		for i, n := range tt.counts {
			line := fmt.Appendf(nil, `{"count":%d,"skipped":%d,"latency_ms":1}`, n, tt.skipped[i])
			p.parseLine(line, time.Duration(i+1)*time.Second, time.Now(), func(r request) {
				if second := int(r.due / time.Second); r.err == history.DroppedByToolText && r.client == second+1 {
					got[second]++
				}
			})
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v dropped in each second, want %v", tt.name, got, tt.want)
		}
	}
}

func TestSkippedInALogLineCountsOnlyIfTheToolPrintsMeasurements(t *testing.T) {
	rr := &requestRecorder{spoolPath: filepath.Join(t.TempDir(), "spool"), source: run.FromLink, timelineEnd: never}
	if rr.spool, rr.err = createSpool(rr.spoolPath); rr.err != nil {
		t.Fatal(rr.err)
	}
	p, _ := newOutputParser(plan.Output{})
	for _, line := range []string{`{"skipped":5}`, `{"latency_ms":1}`, `{"skipped":2}`} {
		rr.addLine(p, []byte(line), time.Second)
	}
	if err := rr.spool.close(); err != nil || rr.counts.OK != 1 || rr.counts.Fail != 2 {
		t.Errorf("%+v, %v; want 1 success and 2 dropped requests", rr.counts, err)
	}
}

func TestDroppedIterationCountsAsAllOfItsRequests(t *testing.T) {
	const sent = `{"metric":"http_req_duration","type":"Point","data":{"value":2}}`
	const ended = `{"metric":"iterations","type":"Point","data":{"value":1}}`
	p, _ := newOutputParser(plan.Output{Format: "k6"})

	dropped := 0
	for _, line := range []string{sent, sent, ended, sent, sent, sent, ended, sent, k6Dropped, k6Dropped} {
		p.parseLine([]byte(line), time.Second, time.Now(), func(r request) {
			if r.err == history.DroppedByToolText {
				dropped++
			}
		})
	}
	if dropped != 5 {
		t.Errorf("two iterations of 2.5 requests each count as %d requests, want 5", dropped)
	}
}
