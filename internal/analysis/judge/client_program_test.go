package judge

import (
	"fmt"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func opWithClientFailure(kind history.Kind, failure history.ClientFailure, ret int64) history.Op {
	o := opSentWhenDue(kind, history.Unknown, s, ret)
	o.Error = string(failure)
	return o
}

func TestEarliestClientCrashIsRecorded(t *testing.T) {
	rec := newBareRecord(t,
		opWithClientFailure(history.Put, history.ClientNoReply, 2*s), // the store may be the cause
		opWithClientFailure(history.Put, history.ClientExited, 5*s),
		opWithClientFailure(history.Get, history.ReplyUnreadable, 3*s),
		opWithClientFailure(history.Put, history.ClientBadReply, 3*s),
		opWithClientFailure(history.Put, history.ClientBadReply, 4*s),
	)
	assertEqual(t, "crashes", rec.history.clientCrashes, clientCrashes{
		count: 4, firstAt: 3 * s, firstKind: history.ReplyUnreadable,
		firstText: "brownout cannot represent the reply; the request was get k at 1s",
	})
}

func TestClientCrashInvalidatesRunOnlyBeforeFirstFault(t *testing.T) {
	want := finding{
		run.ClientBroken, "the client program exited; the request was put k at 1s (1 of 2 requests ended that way)",
	}
	for faultAt, wantInvalid := range map[int64]bool{2 * s: false, 2*s + 1: true} {
		rec := newBareRecord(t, ackedPut(0, 0, 1), opWithClientFailure(history.Put, history.ClientExited, 2*s))
		rec.events = []run.Event{{T: faultAt, Type: run.FaultFired}}
		got, invalid := rec.findClientCrash()
		assertEqual(t, "finding", got, want)
		assertEqual(t, fmt.Sprint("a fault at ", faultAt), invalid, wantInvalid)
	}
}

func TestRunEndedByAClientProgramFailureIsInvalid(t *testing.T) {
	for text, want := range map[string]finding{
		"load: the client program exited\nstack": {run.ClientBroken, "the client program exited; the run ended early"},
		"load: brownout cannot represent the reply": {
			run.ReplyUnreadable, "brownout cannot represent the reply; the run ended early",
		},
		"load: the client program did not reply": {},
	} {
		got, invalid := (&record{events: []run.Event{{Type: run.RunEnded, Text: text}}}).findClientCrash()
		assertEqual(t, text, got, want)
		assertEqual(t, text+": invalid", invalid, want != finding{})
	}
}

func TestClientIsBlamedIfItCrashedOnHalfOfTheWrites(t *testing.T) {
	rec := newBareRecord(t,
		opWithClientFailure(history.Put, history.ClientExited, 2*s),
		opWithClientFailure(history.Get, history.ClientExited, 2*s),
		opWithClientFailure(history.Put, history.ClientNoReply, 2*s),
	)
	assertEqual(t, "one of two", rec.clientFailedMostWrites(run.Progress{End: 3 * s, Tried: 2}), true)
	assertEqual(t, "one of three", rec.clientFailedMostWrites(run.Progress{End: 3 * s, Tried: 3}), false)
}
