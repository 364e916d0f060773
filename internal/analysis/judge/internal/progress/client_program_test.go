package progress

import (
	"fmt"
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

func opWithClientFailure(kind history.Kind, failure history.ClientFailure, ret int64) history.Op {
	o := judgetest.OpSentWhenDue(kind, history.Unknown, s, ret)
	o.Error = string(failure)
	return o
}

func TestEarliestClientCrashIsRecorded(t *testing.T) {
	rec := judgetest.NewBareRecord(t,
		opWithClientFailure(history.Put, history.ClientNoReply, 2*s), // the store may be the cause
		opWithClientFailure(history.Put, history.ClientExited, 5*s),
		opWithClientFailure(history.Get, history.ReplyUnreadable, 3*s),
		opWithClientFailure(history.Put, history.ClientBadReply, 3*s),
		opWithClientFailure(history.Put, history.ClientBadReply, 4*s),
	)
	judgetest.AssertEqual(t, "crashes", rec.History.ClientCrashes, record.ClientCrashes{
		Count: 4, FirstAt: 3 * s, FirstKind: history.ReplyUnreadable,
		FirstText: "brownout cannot represent the reply; the request was get k at 1s",
	})
}

func TestClientCrashInvalidatesRunOnlyBeforeFirstFault(t *testing.T) {
	want := findings.Finding{
		Reason: run.ClientBroken,
		Why:    "the client program exited; the request was put k at 1s (1 of 2 requests ended that way)",
	}
	for faultAt, wantInvalid := range map[int64]bool{2 * s: false, 2*s + 1: true} {
		rec := judgetest.NewBareRecord(t, judgetest.AckedPut(0, 0, 1),
			opWithClientFailure(history.Put, history.ClientExited, 2*s))
		rec.Events = []run.Event{{T: faultAt, Type: run.FaultFired}}
		got, invalid := FindClientCrash(rec)
		judgetest.AssertEqual(t, "finding", got, want)
		judgetest.AssertEqual(t, fmt.Sprint("a fault at ", faultAt), invalid, wantInvalid)
	}
}

func TestRunEndedByAClientProgramFailureIsInvalid(t *testing.T) {
	for text, want := range map[string]findings.Finding{
		"load: the client program exited\nstack": {
			Reason: run.ClientBroken,
			Why:    "the client program exited; the run ended early",
		},
		"load: brownout cannot represent the reply": {
			Reason: run.ReplyUnreadable, Why: "brownout cannot represent the reply; the run ended early",
		},
		"load: the client program did not reply": {},
	} {
		got, invalid := FindClientCrash(&record.Record{Events: []run.Event{{Type: run.RunEnded, Text: text}}})
		judgetest.AssertEqual(t, text, got, want)
		judgetest.AssertEqual(t, text+": invalid", invalid, want != findings.Finding{})
	}
}

func TestClientIsBlamedIfItCrashedOnHalfOfTheWrites(t *testing.T) {
	rec := judgetest.NewBareRecord(t,
		opWithClientFailure(history.Put, history.ClientExited, 2*s),
		opWithClientFailure(history.Get, history.ClientExited, 2*s),
		opWithClientFailure(history.Put, history.ClientNoReply, 2*s),
	)
	judgetest.AssertEqual(t, "one of two", ClientFailedMostWrites(rec, run.Progress{End: 3 * s, Tried: 2}), true)
	judgetest.AssertEqual(t, "one of three", ClientFailedMostWrites(rec, run.Progress{End: 3 * s, Tried: 3}), false)
}
