package catalog

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strconv"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// Transactions is the name of the workload whose operations read and append to several lists.
const Transactions = "txn"

// Isolation is the name of the setting that holds the SQL isolation level that clients request.
const Isolation = "isolation"

// The SQL isolation levels that the [Isolation] setting accepts.
const (
	ReadUncommitted = "read uncommitted"
	ReadCommitted   = "read committed"
	RepeatableRead  = "repeatable read"
	Serializable    = "serializable"
)

// maxSteps limits the steps of a transaction. The limit of 10 makes appended values easy to read: the value 172 comes
// from step 2 of operation 17, with steps counted from 0.
const maxSteps = 10

var txnWorkload = Workload{
	Name: Transactions,
	Ops:  []string{string(history.Transact), string(history.Query)},
	Mix:  []plan.Share{{Kind: string(history.Transact), P: 0.75}, {Kind: string(history.Query), P: 0.25}},
	Keys: 4,
	Rate: 200,
	Settings: []Setting{
		{
			Name: Isolation, Type: Word, Default: Serializable,
			AllowedWords: []string{ReadUncommitted, ReadCommitted, RepeatableRead, Serializable},
			Doc:          "the SQL isolation level that the client requests from the database",
		},
		{
			Name: "steps", Type: Count, Default: "4", Min: 2, Max: maxSteps,
			Doc: "the maximum number of reads and appends in one transaction",
		},
		{
			Name: "list_length", Type: Count, Default: "32", Min: 2, Max: 1000,
			Doc: "the number of appends that are planned for one list, after which its key starts a new list",
		},
	},
	BuildRequest:       singleStepProbe,
	NewMultiKeyBuilder: newTxnSource,
	RetryRequest:       func(req history.Request, id int64) history.Request { return txnRequest(id, req.Key, StepsOf(req)) },
	WrittenKeys:        appendedLists,
	TryOperations:      appendAndRead,
	FinalRead:          readList,

	HasFixedValues: true,
}

// StepsOf decodes the steps of a transaction request that this package built.
func StepsOf(req history.Request) []payload.Step {
	var t payload.Transaction
	_ = json.Unmarshal([]byte(req.Data), &t) // This package encoded the payload, so it is valid JSON.
	return t.Steps
}

// txnRequest returns the request for a transaction. It sets the value of each append from id and the index of the step.
func txnRequest(id int64, key string, steps []payload.Step) history.Request {
	kind := history.Query
	for i := range steps {
		if steps[i].Op == payload.StepAppend {
			steps[i].Value = id*maxSteps + int64(i)
			kind = history.Transact
		}
	}
	return history.Request{Kind: kind, Key: key, Data: Encode(payload.Transaction{Steps: steps})}
}

// listName returns the name of a key's nth list. A read returns a whole list, so a key moves on to a new list before
// its current list grows long.
func listName(key string, n int64) string { return key + "-" + strconv.FormatInt(n, 10) }

// A txnSource generates the random transactions of one load.
type txnSource struct {
	random                  *rand.Rand
	maxTxnSteps, listLength int
	appends                 map[string]int // number of appends planned so far for each key
}

func newTxnSource(l plan.Load, random *rand.Rand) func(ChosenOp) history.Request {
	settings := Settings(l.Settings)
	s := &txnSource{
		random:      random,
		maxTxnSteps: max(settings.Count("steps"), 2),
		listLength:  max(settings.Count("list_length"), 2),
		appends:     map[string]int{},
	}
	return s.next
}

// randBelow returns a random number in [0, n). It avoids the methods of [rand.Rand] whose results may change with the
// Go release.
func (s *txnSource) randBelow(n int) int { return int(s.random.Uint64() % uint64(n)) }

func (s *txnSource) next(d ChosenOp) history.Request {
	steps := make([]payload.Step, 2+s.randBelow(s.maxTxnSteps-1))
	appendStep := s.randBelow(len(steps)) // This step always appends, so that a transact operation is never read-only.
	var written []string
	for i := range steps {
		key := d.Key
		if i > 0 {
			key = d.NextKey()
		}
		steps[i] = payload.Step{Op: payload.StepRead, Key: listName(key, int64(s.appends[key]/s.listLength))}
		if d.Kind == history.Transact && (i == appendStep || s.randBelow(4) == 0) {
			steps[i].Op = payload.StepAppend
			written = append(written, steps[i].Key)
			s.appends[key]++
		}
	}
	// Sort the appends, so that all transactions take their write locks in the same order. PostgreSQL detects a
	// deadlock only after a second, so each deadlock would stall the load like a fault.
	slices.Sort(written)
	for i := range steps {
		if steps[i].Op == payload.StepAppend {
			steps[i].Key = written[0]
			written = written[1:]
		}
	}
	return txnRequest(d.ID, d.Key, steps)
}

// singleStepProbe returns a probe transaction with one step, on a list that no load uses.
func singleStepProbe(id int64, kind history.Kind, key string) history.Request {
	const probesPerList = 1024
	step := payload.Step{Op: payload.StepRead, Key: listName(key+"-probe", id/probesPerList)}
	if kind == history.Transact {
		step.Op = payload.StepAppend
		step.Value = id
	}
	return history.Request{Kind: kind, Key: key, Data: Encode(payload.Transaction{Steps: []payload.Step{step}})}
}

func readList(list string) history.Request {
	return txnRequest(0, list, []payload.Step{{Op: payload.StepRead, Key: list}})
}

func appendedLists(req history.Request) (lists []string) {
	for _, s := range StepsOf(req) {
		if s.Op == payload.StepAppend {
			lists = append(lists, s.Key)
		}
	}
	return lists
}

func appendAndRead(_ plan.Load, send SendFunc) {
	send(singleStepProbe(firstProbeID, history.Transact, FirstKey), "")
	send(singleStepProbe(firstProbeID, history.Query, FirstKey), strconv.Itoa(firstProbeID))
}
