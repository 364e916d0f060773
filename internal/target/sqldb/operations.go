package sqldb

import (
	"strconv"
	"strings"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/workload/catalog"
)

const commitStatement = "COMMIT"

// An operationStage records how far an operation got before it ended.
type operationStage int

const (
	stageUnsent     operationStage = iota // no read or write was sent
	stageOpen                             // a transaction is open, and cannot commit without a COMMIT
	stageCommitting                       // COMMIT or an autocommit statement was sent
)

// execute runs an operation once. After an error, the caller must roll back or disconnect.
func execute(d driver, req history.Request, level string) (rep history.Reply, stage operationStage, err error) {
	rep.Outcome = history.OK
	switch {
	case req.Kind == history.Get:
		rep.Found, err = d.read(req.Key, "")
		return rep, stageCommitting, err
	case req.Kind == history.Delete && req.Value == "":
		return rep, stageCommitting, d.remove(req.Key)
	case req.Kind.KeyValue() && req.Kind != history.CAS:
		return rep, stageCommitting, d.write(req.Key, req.Value, req.Kind == history.Append)
	}
	if err := d.begin(level); err != nil {
		return rep, stageUnsent, err
	}
	if req.Kind == history.CAS {
		rep.Found, rep.Swapped, err = compareAndSwap(d, req)
	} else {
		rep.Data, err = runSteps(d, catalog.StepsOf(req))
	}
	if err != nil {
		return rep, stageOpen, err
	}
	return rep, stageCommitting, d.exec(commitStatement)
}

func compareAndSwap(d driver, req history.Request) (found *string, swapped bool, err error) {
	found, err = d.read(req.Key, " FOR UPDATE")
	if found == nil || *found != req.Expect {
		return found, false, err
	}
	return found, true, d.write(req.Key, req.Value, false)
}

func runSteps(d driver, steps []payload.Step) (history.Data, error) {
	reads := [][]int64{}
	for _, s := range steps {
		if s.Op == payload.StepAppend {
			if err := d.write(s.Key, " "+strconv.FormatInt(s.Value, 10), true); err != nil {
				return "", err
			}
			continue
		}
		text, err := d.read(s.Key, "")
		if err != nil {
			return "", err
		}
		reads = append(reads, parseList(text))
	}
	return payload.Encode(payload.Committed{Reads: reads}), nil
}

// malformedElement replaces a list element that is not a number. No transaction appends this value, so the checker
// reports the read.
const malformedElement = -1

func parseList(text *string) []int64 {
	list := []int64{}
	if text == nil {
		return list
	}
	for word := range strings.FieldsSeq(*text) {
		n, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			n = malformedElement
		}
		list = append(list, n)
	}
	return list
}
