package watch

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/workload/catalog"
)

// parseScript turns lines separated by ";" into sequential operations:
//
//	put k1 v1 =2        a write with revision 2; =? is unknown, =! failed
//	delete k1 =3        other writes likewise: txn k1 v4 =4, compact =3
//	get k1 =3 k1:v1@2   a read at revision 3 and its entries; range likewise
//	watch 2             client 0 watches from revision 2; watch1 is client 1's, and "coalesces" may follow
//	poll k1:v1@2 k1@3   a put and a delete; or progress:3, compacted:3
//
// A line that begins with & is called before the previous one returns.
func parseScript(script string) (ops []history.Op) {
	for i, line := range strings.Split(script, ";") {
		op := history.Op{ID: int64(i + 1), Node: "n1", Outcome: history.OK}
		op.Call, op.Return = int64(10*i), int64(10*i+5)
		line, concurrent := strings.CutPrefix(strings.TrimSpace(line), "&")
		if concurrent {
			op.Call -= 8
		}
		words := strings.Fields(line)
		name, other := strings.CutSuffix(words[0], "1")
		if op.Kind, op.Due = history.Kind(name), op.Call; other {
			op.Client = 1
		}
		var request history.Data
		var a Answer
		for _, word := range words[1:] {
			applyScriptWord(&op, &request, &a, word)
		}
		switch op.Kind {
		case Txn, Range:
			request = watchRequest(0, op.Kind, op.Key).Data
			a.Keys, a.Events = a.Events, nil
		case Compact:
			a.Compacted = a.Revision
		case history.Get:
			for _, e := range a.Events {
				op.Result, a.ModRevision, a.Events = &e.Value, e.Revision, nil
			}
		}
		op.Data = history.Payload(op.Kind, request, a.Data())
		ops = append(ops, op)
	}
	return ops
}

func applyScriptWord(op *history.Op, request *history.Data, a *Answer, word string) {
	last, _ := strconv.ParseInt(word[strings.LastIndexAny(word, "=:@")+1:], 10, 64)
	switch event, _, isEvent := strings.Cut(word, "@"); {
	case word == "=?":
		op.Outcome = history.Unknown
	case word == "=!":
		op.Outcome = history.Fail
	case word == "coalesces" || word == "stale" || word == "absent":
		a.Coalesces, a.Stale, a.Absent = word == "coalesces", word == "stale", word == "absent"
	case word[0] == '=':
		a.Revision = last
	case strings.HasPrefix(word, "progress"):
		a.Progress = last
	case strings.HasPrefix(word, "compacted"):
		a.Compacted = last
	case isEvent:
		key, value, put := strings.Cut(event, ":")
		a.Events = append(a.Events, Entry{Key: key, Value: value, Revision: last, Deleted: !put})
	case word[0] == 'k':
		op.Key = word
	case word[0] == 'v':
		op.Value = &word
	default:
		*request = Query{From: last, Watcher: string(payload.RoleLive)}.Data()
	}
}

func watchRequest(id int64, kind history.Kind, key string) history.Request {
	return workload.BuildRequest(id, kind, key)
}

var workload, _ = catalog.ByName("watch")

// faultFreeOptions are the options of a run without faults.
var faultFreeOptions = Options{Consecutive: true, SoleCompactor: true, AllCuts: true}

func checkWatches(t testing.TB, c checker.Checker, ops []history.Op) (report []checker.Finding, labels []string) {
	defer c.Close()
	for i := range ops {
		c.Add(&ops[i])
	}
	report, err := c.Findings(t.Context(), checker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range report {
		for _, v := range c.Conflicts {
			labels = append(labels, v.Label)
		}
	}
	return report, labels
}

func TestWatchCheckerDetectsEventRevisionAndSnapshotViolations(t *testing.T) {
	const (
		three = "put k1 v1 =2; put k2 v2 =3; delete k1 =4; watch 2;"
		txn   = "txn k1 v1 =2; watch 2;"
	)
	for _, tt := range []struct {
		script, label string
		ops           []int64 // the IDs of the operations that the conflict must name
	}{
		{three + "poll k1:v1@2; poll k2:v2@3 k1@4; poll progress:4", "", nil},
		{three + "poll k1:v1@2; poll k1@4", "missing event", []int64{2, 5, 6}},
		{three + "poll k1:v1@2; poll k1@4; poll k2:v2@3", "event out of order", []int64{2, 5, 6, 7}},
		{three + "poll k1:v1@2 k2:v2@3; poll k1:v1@2", "duplicate event", []int64{5, 6}},
		{three + "poll k1:v1@2 k1:v1@2", "duplicate event", []int64{4, 5}},
		{three + "poll k1:v1@2; watch 3; poll k1:v1@2", "event before the start", []int64{6, 7}},
		{three + "poll k1:v1@2; watch 3; poll k1@4", "missing event at the start", []int64{2, 6, 7}},
		{three + "poll progress:3; poll k1:v1@2", "early progress", []int64{1, 4, 5, 6}},
		{three + "poll k1:v1@2; poll progress:4", "early progress", []int64{2, 5, 6}},
		{three + "poll k1:v1@2 k2:v2@3; poll progress:2", "progress went back", []int64{5, 6}},
		{three + "watch 9; poll progress:4", "progress before the start", []int64{5, 6}},
		{three + "poll k1:v2@2", "phantom event", []int64{1, 5}},
		{three + "poll k1:v1@5", "phantom event", []int64{1, 5}},
		{three + "poll k2@5", "phantom event", []int64{5}},
		{"put k1 v1 =!; watch 2; poll k1:v1@2", "phantom event", []int64{1, 3}},
		{three + "compact =3; poll compacted:3; watch 3; poll k2:v2@3 k1@4", "", nil},
		{three + "compact =?; poll compacted:3", "", nil},
		{three + "poll compacted:3; compact =3", "false compaction", []int64{4, 5}},
		{three + "compact =2; poll compacted:2", "false compaction", []int64{4, 6}},
		{txn + "poll k1/b@2 k1:v1@2 k1/a:v1@2", "", nil},
		{txn + "poll k1:v1@2 k1/a:v1@2; poll k1/b@2", "split revision", []int64{1, 2, 3, 4}},
		{txn + "poll k1:v1@2 k1/b@2", "missing event at the start", []int64{1, 2, 3}},
		{"txn k1 v1 =?; watch 2; poll k1:v1@2 k1/a:v1@2", "", nil},
		{"txn k1 v1 =?; watch 2; poll k1:v1@2 k1/b@2", "missing event at the start", []int64{1, 2, 3}},
		{"put k1 v1 =?; put k1 v2 =2; watch 2; poll k1:v2@2", "", nil},
		{
			"delete k1 =?; put k1 v2 =3; watch1 2; poll1 k1@2; watch 2; poll k1:v2@3",
			"missing event at the start",
			[]int64{1, 4, 5, 6},
		},
		{"put k1 v1 =?; watch 2; poll k1:v1@2; poll k1:v1@3", "phantom event", []int64{1, 4}},
		{three + "watch 2 coalesces; poll k2:v2@3 k1@4", "", nil},
		{three + "watch 2 coalesces; poll k1@4", "missing event", []int64{2, 5, 6}},
		{
			"put k1 v1 =2; put k2 v2 =3; watch 2 coalesces; poll k2:v2@3; delete k1 =4",
			"missing event at the start",
			[]int64{1, 3, 4},
		},

		{"put k1 v1 =5; get k2 =4", "revision fell", []int64{1, 2}},
		{"put k1 v1 =5; get k2 =4 stale", "", nil},
		{"put k1 v1 =5; &put k2 v2 =4", "", nil},
		{"put k1 v1 =5; put k2 v2 =5", "revision reused", []int64{1, 2}},
		{"put k1 v1 =5; &put k2 v2 =5", "revision reused", []int64{1, 2}},
		{"put k1 v1 =5; delete k2 =5 absent", "", nil},
		{"put k1 v1 =5; put k2 v2 =!; put k2 v3 =7", "revision without a write", []int64{1, 3}},
		{"put k1 v1 =5; put k2 v2 =?; put k2 v3 =7", "", nil},
		{"put k1 v1 =5; put k2 v2 =6; range k1 =6 k1:v1@5 k2:v2@6", "", nil},
		{"put k1 v1 =5; put k2 v2 =6; range k1 =6 k2:v2@6", "inconsistent snapshot", []int64{1, 3}},
		{"put k1 v1 =5; put k10 v2 =6; range k1 =6 k1:v1@5", "inconsistent snapshot", []int64{2, 3}},
		{"put k1 v1 =5; put k1 v2 =6; range k0 =6 k1:v1@5", "inconsistent snapshot", []int64{2, 3}},
		{"put k1 v1 =5; put k1 v2 =6; &range k1 =5 k1:v2@6", "inconsistent snapshot", []int64{3}},
		{"put k1 v1 =5; put k2 v2 =6; range k1 =6 k2:v2@6 k1:v1@5", "inconsistent snapshot", []int64{3}},
		{"put k1 v1 =5; put k2 v2 =6; get k1 =6 k1:v9@6", "inconsistent snapshot", []int64{1, 3}},
		{"put k1 v1 =5; delete k1 =6; get k1 =6 k1:v1@5", "inconsistent snapshot", []int64{2, 3}},
		{"put k1 v1 =5; get k1 =5", "inconsistent snapshot", []int64{1, 2}},
		{"put k1 v1 =5; delete k1 =?; get k1 =6", "", nil},
	} {
		report, labels := checkWatches(t, New(faultFreeOptions), parseScript(tt.script))
		if strings.Join(labels, ", ") != tt.label {
			t.Errorf("%s: anomalies %q, want %q\n%+v", tt.script, labels, tt.label, report)
		}
		var got []int64
		for _, c := range slices.Concat(report[0].Conflicts, report[1].Conflicts) {
			got = append(got, c.Ops...)
		}
		if !slices.Equal(got, tt.ops) {
			t.Errorf("%s: operations %v, want %v", tt.script, got, tt.ops)
		}
	}
}

func TestWatchCheckIsInconclusiveWithoutEnoughEvidence(t *testing.T) {
	malformed := parseScript("put k1 v1 =2; watch 2; poll k1:v1@2")
	malformed[0].Data = `{"reply":{"revision":"2"}}`
	for why, ops := range map[string][]history.Op{
		"received no event":     parseScript("put k1 v1 =2; watch 2"),
		"stopped at revision 2": parseScript("put k1 v1 =2; put k1 v2 =3; watch 2; poll k1:v1@2"),
		"is malformed":          malformed,
	} {
		report, _ := checkWatches(t, New(faultFreeOptions), ops)
		if c := report[1]; c.Verdict == checker.OK || c.Verdict == checker.Illegal || !strings.Contains(c.Why, why) {
			t.Errorf("%+v, want inconclusive: %s", c, why)
		}
	}
}

func TestWatchEventLatencyIsMeasuredFromTheWritesScheduledTime(t *testing.T) {
	ops := parseScript("watch 2; put k1 v1 =2; put k2 v2 =3; poll k1:v1@2 k2:v2@3")
	ops[1].Due -= 4
	c := New(faultFreeOptions)
	checkWatches(t, c, ops)
	var lags []int64
	for op := range c.(checker.Deriver).Derived {
		lags = append(lags, op.Return-op.Due)
	}
	if want := []int64{29, 15}; !slices.Equal(lags, want) {
		t.Errorf("lags %v, want %v", lags, want)
	}
}

func TestRevisionsAreCheckedOnlyIfTheStoreReturnsThem(t *testing.T) {
	ops := parseScript("put k1 v1 =5; range k1 =5 k1:v1@5; get k1 =9 k1:v1@5")
	_, labels := checkWatches(t, NewRevisions(faultFreeOptions), ops)
	if !slices.Equal(labels, []string{"revision without a write"}) {
		t.Errorf("anomalies %q", labels)
	}
	ops = slices.Delete(ops, 1, 2)
	ops[0].Data, ops[1].Data = "", ""
	if report, _ := checkWatches(t, NewRevisions(faultFreeOptions), ops); len(report) != 0 {
		t.Errorf("checks without revisions: %+v", report)
	}
}

// A modelStore is a correct store that generates histories.
type modelStore struct {
	random            *rand.Rand
	ops               []history.Op
	state             map[string]Entry
	log               [][]Entry // the events of each revision, starting at revision 1
	times             []int64   // the time of each revision in log
	compactedRevision int64     // the revision of the last compaction
}

// generateCorrectHistory returns a history of n concurrent operations, some of which fail or time out, and of watchers
// that resume often.
func generateCorrectHistory(seed uint64, n, watchers int) []history.Op {
	m := &modelStore{random: rand.New(rand.NewPCG(seed, 0)), state: map[string]Entry{}}
	keys := 1 + m.random.IntN(40)
	for i := range int64(n) {
		kind := history.Kind(workload.Ops[m.random.IntN(len(workload.Ops))])
		if (kind == Compact && m.random.IntN(10) > 0) || (n > 10_000 && kind != history.Delete) {
			kind = history.Put
		}
		m.recordOp(1000+10*i, watchRequest(i+1, kind, "k"+strconv.Itoa(m.random.IntN(keys))))
	}
	for client := range watchers {
		m.recordWatcher(client)
	}
	slices.SortStableFunc(m.ops, func(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) })
	return m.ops
}

// recordOp records an operation that takes effect at time now, if it takes effect at all.
func (m *modelStore) recordOp(now int64, req history.Request) {
	op := history.Op{
		ID: int64(len(m.ops) + 1), Key: req.Key, Kind: req.Kind, Outcome: history.OK,
		Call: now - m.random.Int64N(100), Return: now + m.random.Int64N(100),
	}
	if req.Value != "" {
		op.Value = &req.Value
	}
	var reply history.Data
	switch m.random.IntN(20) {
	case 0:
		op.Outcome = history.Fail
	case 1:
		op.Outcome = history.Unknown
	case 2: // the operation times out, but still takes effect, possibly later
		m.apply(now, &history.Op{}, req)
		op.Outcome, op.Return = history.Unknown, op.Call+1
	default:
		reply = m.apply(now, &op, req).Data()
	}
	op.Data = history.Payload(req.Kind, req.Data, reply)
	m.ops = append(m.ops, op)
}

func (m *modelStore) apply(now int64, op *history.Op, req history.Request) (a Answer) {
	q, next := catalog.QueryOf(req), int64(len(m.log)+1)
	var events []Entry
	switch req.Kind {
	case history.Get:
		if e, found := m.state[req.Key]; found {
			op.Result, a.ModRevision = &e.Value, e.Revision
		}
	case Range:
		for _, key := range slices.Sorted(maps.Keys(m.state)) {
			if key >= req.Key && len(a.Keys) < q.Limit {
				a.Keys = append(a.Keys, m.state[key])
			}
		}
	case Compact:
		a.Compacted, m.compactedRevision = next-1, next-1
		m.ops = append(m.ops, m.cancelledWatchOps(now)...)
	case history.Delete:
		q.Delete = req.Key
	default:
		for _, key := range append(q.Put, req.Key) {
			m.state[key] = Entry{Key: key, Value: req.Value, Revision: next}
			events = append(events, m.state[key])
		}
	}
	if _, found := m.state[q.Delete]; found {
		delete(m.state, q.Delete)
		events = append(events, Entry{Key: q.Delete, Revision: next, Deleted: true})
	} else {
		a.Absent = q.Delete != ""
	}
	if events != nil {
		m.log, m.times = append(m.log, events), append(m.times, now)
	}
	a.Revision = int64(len(m.log))
	return a
}

func watchOp(client int, at int64, kind history.Kind, request, reply history.Data) history.Op {
	return history.Op{
		Client: client, Kind: kind, Outcome: history.OK, Call: at, Return: at,
		Data: history.Payload(kind, request, reply),
	}
}

// cancelledWatchOps returns the operations of a watch that starts before the compacted revision and is cancelled.
func (m *modelStore) cancelledWatchOps(now int64) []history.Op {
	if m.compactedRevision < 2 {
		return nil
	}
	return []history.Op{
		watchOp(1000, now, Watch, Query{From: m.compactedRevision - 1, Watcher: string(payload.RolePast)}.Data(), ""),
		watchOp(1000, now, Poll, "", Answer{Compacted: m.compactedRevision}.Data()),
	}
}

// recordWatcher records the watches and polls with which a client receives every event in the store's log.
func (m *modelStore) recordWatcher(client int) {
	for sent := 0; sent < len(m.log); {
		if sent == 0 || m.random.IntN(50) == 0 {
			from := Query{From: int64(sent + 1), Watcher: string(payload.RoleResuming)}
			m.ops = append(m.ops, watchOp(client, m.times[sent], Watch, from.Data(), ""))
		}
		batch := m.log[sent:min(len(m.log), sent+1+m.random.IntN(8)/6)]
		sent += len(batch)
		at := m.times[sent-1]
		m.ops = append(m.ops, watchOp(client, at, Poll, "", Answer{Events: slices.Concat(batch...)}.Data()))
		if m.random.IntN(20) == 0 {
			m.ops = append(m.ops, watchOp(client, at, Poll, "", Answer{Progress: int64(sent)}.Data()))
		}
	}
}

func TestCorrectHistoriesPassAndAnyLostEventIsFound(t *testing.T) {
	for seed := range uint64(100) {
		ops := generateCorrectHistory(seed, 200, 2)
		report, _ := checkWatches(t, New(faultFreeOptions), ops)
		for _, c := range report {
			if c.Verdict != checker.OK {
				t.Fatalf("seed %d: %s: %s\n%+v", seed, c.Verdict, c.Why, c.Conflicts)
			}
		}
		// Drop a response that is followed by events on the same watch.
		var polls []int
		for i, op := range ops {
			if op.Client == 1 && (op.Kind == Watch || op.Kind == Poll) {
				polls = append(polls, i)
			}
		}
		events := func(n int) bool { return strings.Contains(string(ops[polls[n]].Data), "events") }
		n := int(seed) % (len(polls) / 2)
		for !events(n) || !events(n+1) {
			n++
		}
		_, labels := checkWatches(t, New(faultFreeOptions), slices.Delete(ops, polls[n], polls[n]+1))
		if !isMissingEvent(labels) {
			t.Fatalf("seed %d without response %d: anomalies %q", seed, n, labels)
		}
	}
}

func TestNumberedKeysAreEnumeratedInLexicographicOrder(t *testing.T) {
	for _, count := range []int{1, 2, 10, 11, 100, 101, 1234} {
		var got, want []string
		for n := range count {
			want = append(want, strconv.Itoa(n))
		}
		for n, more := 0, true; more; n, more = nextKeyNumber(n, count) {
			got = append(got, strconv.Itoa(n))
		}
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Errorf("%d keys: %v", count, got)
		}
	}
}

func FuzzDecodeAgreesWithJSON(f *testing.F) {
	for _, op := range parseScript("put k1 v1 =2; get k1 =2 k1:v1@2; poll k1:v1@2 k1@3; poll progress:3; txn k1 v1 =2") {
		f.Add(string(op.Data))
	}
	f.Fuzz(func(t *testing.T, text string) {
		var got, want struct {
			Request Query
			Reply   Answer
		}
		var err error
		if got.Request, got.Reply, err = decode(history.Data(text)); err == nil && text != "" {
			if err := json.Unmarshal([]byte(text), &want); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%+v, but encoding/json returns %+v, %v", got, want, err)
			}
		}
	})
}

// BenchmarkWatchCheck checks a million events.
func BenchmarkWatchCheck(b *testing.B) {
	ops := generateCorrectHistory(1, 250_000, 5)
	for b.Loop() {
		report, _ := checkWatches(b, New(faultFreeOptions), ops)
		var events float64
		if _, err := fmt.Sscan(report[1].Why, &events); err != nil || events < 1e6 {
			b.Fatal(report[1].Why)
		}
		b.ReportMetric(events, "events/op")
	}
}

// isMissingEvent reports whether the only anomaly is a missing event, at the start of a watch or later.
func isMissingEvent(labels []string) bool {
	return len(labels) == 1 && strings.HasPrefix(labels[0], "missing event")
}
