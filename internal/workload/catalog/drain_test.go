package catalog_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"brownout/checker"
	"brownout/checker/stream"
	"brownout/checker/watch"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/workload/catalog"
)

// A simulation models a store, a load of 3 s and the session of one watcher or consumer, in virtual time.
type simulation struct {
	catalog.Session
	checker.Checker
	workload catalog.Workload
	load     plan.Load
	// lag is the delay between a write and its delivery.
	lag    time.Duration
	stalls bool // a watch or consumer that starts in the first second receives nothing after that second

	now, openedAt time.Duration
	stage         catalog.Stage
	writes        []history.Op // the writes; revisions and offsets count from 1
	nextOffset    int64
}

func (s *simulation) Record(op *history.Op) { s.Add(op) }
func (*simulation) Pin(string)              {}
func (*simulation) Nodes() []string         { return nil }
func (s *simulation) Now() time.Duration    { return s.now }

func (s *simulation) Sleep(_ context.Context, d time.Duration) bool {
	s.now += max(d, 0)
	return true
}

// Stage returns the current stage. As a side effect it sends the load's next write or, after the load, the marker write
// that the watcher waits for.
func (s *simulation) Stage() catalog.Stage {
	switch {
	case s.now < 3*time.Second:
		id := int64(len(s.writes) + 1)
		s.Do(context.Background(), s.workload.BuildRequest(id, s.workload.Write("k0").Kind, "k0"), 0)
	case s.stage != catalog.Draining && s.workload.MarkerWrite != nil:
		op, _ := s.Send(context.Background(), s.workload.MarkerWrite(s.load, 0), 0)
		op.Phase = history.Final
		s.Record(&op)
		fallthrough
	default:
		s.stage = catalog.Draining
	}
	return s.stage
}

func (s *simulation) Do(ctx context.Context, req history.Request, d time.Duration) (history.Op, history.Reply) {
	op, rep := s.Send(ctx, req, d)
	s.Record(&op)
	return op, rep
}

func (s *simulation) Send(_ context.Context, req history.Request, _ time.Duration) (history.Op, history.Reply) {
	op := history.Op{ID: int64(s.now), Kind: req.Kind, Key: req.Key, Outcome: history.OK, Call: int64(s.now)}
	s.now += 50 * time.Millisecond
	op.Return = int64(s.now)
	if from := max(catalog.FetchOf(req).From, 1); req.Kind == "watch" ||
		(req.Kind == "consume" && from != s.nextOffset) {
		s.nextOffset = from
		s.openedAt = s.now
	}
	if req.Value != "" {
		op.Value = &req.Value
		s.writes = append(s.writes, op)
	}
	var batch []map[string]any
	silent := s.stalls && s.openedAt < time.Second && s.now > time.Second
	for ; (req.Kind == "poll" || req.Kind == "consume") && !silent &&
		s.nextOffset <= int64(len(s.writes)); s.nextOffset++ {
		w := s.writes[s.nextOffset-1]
		if time.Duration(w.Return)+s.lag > s.now {
			break
		}
		batch = append(batch, map[string]any{"key": w.Key, "value": w.Value, "revision": s.nextOffset, "offset": s.nextOffset})
	}
	data := payload.Encode(map[string]any{
		"revision": len(s.writes), "offset": len(s.writes), "events": batch, "messages": batch,
	})
	op.Data = history.Payload(req.Kind, req.Data, data)
	return op, history.Reply{Outcome: history.OK, Data: data}
}

// A watcher or consumer must wait for a store that lags briefly. Deliveries that stall must be reported as a violation.
func TestStalledMessageDeliveryIsAViolationButBriefLagIsNot(t *testing.T) {
	for _, setting := range []string{"watchers", "slow_watchers", "past_watchers", "future_watchers", "consumers"} {
		for _, s := range []simulation{{}, {lag: 25 * time.Second}, {lag: time.Hour}, {stalls: true}} {
			s.load = plan.Load{Keys: 1, Settings: map[string]string{
				setting: "1", "distance": "2", "reopen": "10s", "stall": "1s",
			}}
			s.workload, _ = catalog.ByName("watch")
			s.Checker = watch.New(watch.Options{AllCuts: true})
			if setting == "consumers" {
				s.workload, _ = catalog.ByName("stream")
				s.Checker = stream.New(stream.Options{FinalReads: true})
			}
			s.workload.Actors(s.load, 1)[0](t.Context(), &s)
			findings, err := s.Findings(t.Context(), checker.Options{})
			if err != nil {
				t.Fatal(err)
			}
			last := findings[len(findings)-1]
			broken := s.stalls || s.lag > payload.StallTimeout
			if strings.HasPrefix(last.Why, "stalled") != broken || (last.Verdict == checker.OK) == broken ||
				findings[0].Verdict == checker.Illegal || s.now > time.Minute {
				t.Errorf("%s, lag %v, stalls %v: after %v: %+v", setting, s.lag, s.stalls, s.now, findings)
			}
		}
	}
}
