package catalog

import (
	"strconv"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/plan"
)

// kvWorkload reads and writes registers. Its payloads are the value fields of [history.Op].
var kvWorkload = Workload{
	Name:             Default,
	Ops:              []string{"get", "put", "cas", "append", "delete", string(Range)},
	OptionalOps:      []string{string(Range)},
	Mix:              []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}},
	BuildRequest:     keyValueRequest,
	TryOperations:    writeAndGet,
	FinalRead:        func(key string) history.Request { return history.Request{Kind: history.Get, Key: key} },
	NewOnlineChecker: func() OnlineChecker { return checker.NewOnline() },
}

// rangeQuery reads up to ten keys in name order. All keys of a load begin with "k", so the range ends at "l".
var rangeQuery = Query{End: "l", Limit: 10}.Data()

func keyValueRequest(id int64, kind history.Kind, key string) history.Request {
	req := history.Request{Kind: kind, Key: key}
	switch kind {
	case history.Put, history.CAS:
		req.Value = "v" + strconv.FormatInt(id, 10)
	case history.Append:
		req.Value = "+a" + strconv.FormatInt(id, 10)
	case history.Delete:
		req.Value = "x" + strconv.FormatInt(id, 10)
	case Range:
		req.Data = rangeQuery
	}
	return req
}

// requestWithoutTombstone is like keyValueRequest, but its delete removes the key.
func requestWithoutTombstone(id int64, kind history.Kind, key string) history.Request {
	if kind == history.Delete {
		return history.Request{Kind: kind, Key: key}
	}
	return keyValueRequest(id, kind, key)
}

func newOnlineCheckerForRemovals() OnlineChecker {
	online := checker.NewOnline()
	online.AllowRemovals()
	return online
}
