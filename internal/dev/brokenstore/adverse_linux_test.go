package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/judge"
	"brownout/internal/dev/recordtest"
	"brownout/internal/history"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// This file tests the judge's rule that no observation against the store is dropped. It inserts one such observation
// into a run that passes. The run must then not pass, or its report must show the observation instead of a check mark.

const insertionsPerRecording = 24

// A recordedRun is a run that passes, and into which a test inserts an observation.
type recordedRun struct {
	files  fstest.MapFS
	result run.Result
	ops    []history.Op
	events []run.Event
	random *rand.Rand
}

// adverseObservations insert an observation of their kind, and report whether the run has a place for one.
var adverseObservations = map[string]func(*recordedRun) bool{
	"exit":             (*recordedRun).insertExit,
	"refusal":          (*recordedRun).insertRefusal,
	"no service":       (*recordedRun).insertFinalRefusal,
	"wrong read":       (*recordedRun).insertWrongRead,
	"lost key":         (*recordedRun).insertLostKey,
	"lost write":       (*recordedRun).insertLostWrite,
	"refusal, applied": (*recordedRun).refuseAppliedWrite,
}

// refusalWords are replies that sound like an innocent reason.
var refusalWords = []string{
	"no leader", "proposal queue is full", "no space left on device", "OOM command not allowed", "rate limit exceeded",
	"still starting", "timeout", "read-only mode",
}

func TestRunWithAnAdverseObservationEarnsNoCleanPass(t *testing.T) {
	forEachRecording(t, func(t *testing.T, v storeVariant, path string) {
		files := recordtest.Read(t, path)
		before := mustJudge(t, files)
		if before.Verdict != run.Pass {
			return
		}

		kinds := slices.Sorted(maps.Keys(adverseObservations))
		inserted := 0
		for seed := range uint64(insertionsPerRecording) {
			r := newRecordedRun(t, files, before, seed)
			kind := kinds[int(seed)%len(kinds)]
			if !adverseObservations[kind](r) {
				continue
			}
			inserted++

			after := mustJudge(t, r.encode(t))
			if after.Verdict == run.Pass && !showsNewObservation(before, after) {
				t.Errorf("seed %d: the run passes in spite of one %s: %s", seed, kind, after.Why)
			}
		}
		if inserted < insertionsPerRecording/3 {
			t.Errorf("only %d observations were inserted", inserted)
		}
	})
}

// showsNewObservation reports whether a check has a higher count of unclaimed observations, and no check mark.
func showsNewObservation(before, after run.Result) bool {
	counts := map[string]int{}
	for _, u := range after.Unclaimed {
		counts[u.Check] += u.Count
	}
	for _, u := range before.Unclaimed {
		counts[u.Check] -= u.Count
	}

	expectations, checks := text.SummarizeChecks(text.MarkSkippedChecks(after))
	for check, count := range counts {
		isShown := func(row text.CheckSummary) bool {
			words := strings.Fields(after.DescribeUnclaimed(check))
			return text.VerdictSymbol(row.Verdict) != "✓" && strings.Contains(row.Text, strings.Join(words[:3], " "))
		}
		if count > 0 && slices.ContainsFunc(slices.Concat(expectations, checks), isShown) {
			return true
		}
	}
	return false
}

func mustJudge(t *testing.T, files fstest.MapFS) run.Result {
	t.Helper()
	result, err := judge.Judge(t.Context(), files, judge.Options{SkipDiagnosis: func(run.Result) bool { return true }})
	failOnError(t, err)
	return result
}

func newRecordedRun(t *testing.T, files fstest.MapFS, result run.Result, seed uint64) *recordedRun {
	ops, _, err := history.ReadFiles(files, run.HistoryFile)
	failOnError(t, err)
	return &recordedRun{files: files, result: result, ops: ops, random: rand.New(rand.NewPCG(seed, uint64(len(ops))))}
}

func (r *recordedRun) encode(t *testing.T) fstest.MapFS {
	slices.SortStableFunc(r.ops, func(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) })
	var lines []byte
	for i := range r.ops {
		lines = append(history.AppendJSON(lines, &r.ops[i]), '\n')
	}

	events := bytes.NewBuffer(bytes.Clone(r.files[run.EventsFile].Data))
	for _, e := range r.events {
		failOnError(t, json.NewEncoder(events).Encode(e))
	}

	files := maps.Clone(r.files)
	files[run.HistoryFile] = &fstest.MapFile{Data: lines}
	files[run.EventsFile] = &fstest.MapFile{Data: events.Bytes()}
	return files
}

func pick[T any](r *recordedRun, choices ...T) T { return choices[r.random.IntN(len(choices))] }

// pickOp returns a random operation that matches, or nil.
func (r *recordedRun) pickOp(matches func(*history.Op) bool) *history.Op {
	for _, i := range r.random.Perm(len(r.ops)) {
		if matches(&r.ops[i]) {
			return &r.ops[i]
		}
	}
	return nil
}

func (r *recordedRun) pickNode() string {
	return fmt.Sprint("n", 1+r.random.IntN(r.result.Target.Nodes))
}

func (r *recordedRun) loadEnd() int64 { return r.result.Phases[len(r.result.Phases)-1].End }

// insert adds an operation of a new client. Its ID lies above idBase.
func (r *recordedRun) insert(o history.Op, idBase, call int64) {
	const unusedNumber = 90_000_000
	o.ID = idBase + unusedNumber + int64(len(r.ops))
	o.Client = unusedNumber + len(r.ops)
	o.Due, o.Call, o.Return = call, call, call+1
	r.ops = append(r.ops, o)
}

func (r *recordedRun) insertExit() bool {
	exit := run.ExitData{Cause: "exit code 2", ExitCode: 2}
	at := r.random.Int64N(r.loadEnd() + int64(time.Second))
	r.events = append(r.events, run.Event{T: at, Type: run.NodeExited, Node: r.pickNode(), Data: run.Pack(exit)})
	return true
}

// insertRefusal fails a request while no fault is near.
func (r *recordedRun) insertRefusal() bool {
	isFarFromFaults := func(o *history.Op) bool {
		return !slices.ContainsFunc(r.result.Faults, func(f run.Fault) bool {
			return f.Start-int64(time.Second/2) < o.Call && o.Call < f.End+int64(6*time.Second)
		})
	}
	model := r.pickOp(func(o *history.Op) bool {
		return o.Phase == "" && o.Outcome == history.OK && isFarFromFaults(o)
	})
	if model == nil {
		return false
	}

	model.Outcome, model.Error = history.Unknown, pick(r, refusalWords...)
	model.Result, model.Swapped = nil, false
	model.Client += 80_000_000
	return true
}

func (r *recordedRun) insertFinalRefusal() bool {
	failure := run.FailureData{
		Span:         run.Span{Start: r.loadEnd(), End: r.loadEnd() + int64(15*time.Second)},
		Stage:        pick(r, run.StageReads, run.StageWrites),
		Nodes:        []run.FailedNode{{Node: r.pickNode(), State: "serves no request"}},
		RequestError: pick(r, refusalWords...),
		OnlyNewKeys:  pick(r, false, true),
	}
	r.events = append(r.events, run.Event{T: failure.End, Type: run.StoreFailed, Data: run.Pack(failure)})
	return true
}

// insertWrongRead makes one of the run's kinds of read miss a write that was just acknowledged.
func (r *recordedRun) insertWrongRead() bool {
	if r.result.Consistency.Engine == "" || len(r.result.Checks) > 0 && r.result.Checks[0].Name == "watch" {
		return false
	}

	isDeleted := map[string]bool{}
	for _, o := range r.ops {
		isDeleted[o.Key] = isDeleted[o.Key] || (o.Kind == history.Delete && o.Value == nil)
	}
	write := r.pickOp(func(o *history.Op) bool {
		return o.Kind == history.Put && o.Phase == "" && o.Outcome == history.OK
	})

	read := history.Op{Key: write.Key, Kind: history.Get, Node: r.pickNode(), Outcome: history.OK}
	source := pick(r, []readSource{
		{"", 0},
		{history.Audit, history.AuditIDBase},
		{history.Background, history.AuditIDBase},
		{history.Unchecked, history.AuditIDBase},
		{history.Background, history.LeaderReadIDBase},
		{history.Unchecked, history.LeaderReadIDBase},
		{history.Background, history.OldLeaderIDBase},
		{history.Unchecked, history.OldLeaderIDBase},
	}...)
	read.Phase = source.phase

	switch answer := pick(r, "absent", "unconfirmed", "invented", "no value"); {
	case answer == "no value":
		read.Outcome, read.Error = history.Unknown, history.ErrUnfamiliarSuccess.Error()
	case answer == "invented" || isDeleted[write.Key]:
		read.Result = new("v0")
	case answer == "unconfirmed":
		read.Outcome, read.Error = history.Fail, history.ErrUnconfirmedAbsence.Error()
	}
	r.insert(read, source.idBase, write.Return+1)
	return true
}

// A readSource says why brownout sent a read.
type readSource struct {
	phase  string
	idBase int64
}

// insertLostKey adds a canary that the store acknowledges, and lacks at the end.
func (r *recordedRun) insertLostKey() bool {
	final := r.pickOp(func(o *history.Op) bool { return o.Phase == history.Final && o.Kind == history.Get })
	if final == nil || final.Data != "" {
		return false
	}

	key := fmt.Sprint("k", history.CanaryKeyBase+9999)
	write := history.Op{Key: key, Kind: history.Put, Value: new("v0"), Outcome: history.OK, Phase: history.Background}
	read := history.Op{Key: key, Kind: history.Get, Outcome: history.OK, Phase: history.Final}
	read.Node, write.Node = final.Node, r.pickNode()

	finalAt := final.Call
	r.insert(write, history.CanaryIDBase, pick(r, 1, r.random.Int64N(r.loadEnd())))
	r.insert(read, 0, finalAt)
	return true
}

// insertLostWrite adds a message that the store acknowledges, and never delivers.
func (r *recordedRun) insertLostWrite() bool {
	model := r.pickOp(func(o *history.Op) bool {
		return (o.Kind == history.Enqueue || o.Kind == history.Publish) && o.Phase == "" && o.Outcome == history.OK
	})
	if model == nil {
		return false
	}

	write := *model
	write.Value = new("v0")
	r.insert(write, 0, write.Return+1)
	return true
}

// refuseAppliedWrite makes the store refuse a write whose effect a client sees later.
func (r *recordedRun) refuseAppliedWrite() bool {
	isSeen := func(write *history.Op) bool {
		return slices.ContainsFunc(r.ops, func(o history.Op) bool {
			isReturned := o.Result != nil && *o.Result == *write.Value
			return o.Call > write.Return && (isReturned || strings.Contains(string(o.Data), `"`+*write.Value+`"`))
		})
	}
	write := r.pickOp(func(o *history.Op) bool {
		isWrite := o.Kind == history.Transact || (o.Value != nil && o.Kind != history.CAS && isSeen(o))
		return o.Phase == "" && o.Outcome == history.OK && isWrite
	})
	if write == nil {
		return false
	}

	write.Outcome, write.Error = history.Fail, pick(r, refusalWords...)
	return true
}
