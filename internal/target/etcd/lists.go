package etcd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/workload/catalog"
)

// A txnList is the state of one key in the txn workload. Its value is a sequence of decimal numbers, each preceded by a
// space.
type txnList struct {
	key, text string
	revision  int64 // the revision of the key's last write; 0 if the key is absent
	changed   bool
}

// transact runs an optimistic transaction: it reads all its keys at one revision, and writes only if none has changed
// since. That is serializable, whichever level the load asks for.
func (c *caller) transact(ctx context.Context, kv pb.KVClient, req history.Request) (
	history.Data, *pb.ResponseHeader, error,
) {
	steps := catalog.StepsOf(req)
	lists, header, err := c.readLists(ctx, kv, steps)
	if err != nil {
		return "", nil, err
	}
	var done payload.Committed
	for _, s := range steps {
		l := &lists[indexOfList(lists, s.Key)]
		if s.Op == payload.StepAppend {
			l.text += " " + strconv.FormatInt(s.Value, 10)
			l.changed = true
		} else {
			done.Reads = append(done.Reads, l.parseValues())
		}
	}
	var commit pb.TxnRequest
	for _, l := range lists {
		commit.Compare = append(commit.Compare, compareRevision(l.key, l.revision))
		if l.changed {
			put := &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(l.key), Value: []byte(l.text)}}
			commit.Success = append(commit.Success, &pb.RequestOp{Request: put})
		}
	}
	if commit.Success == nil {
		return payload.Encode(done), header, nil
	}
	r, err := kv.Txn(ctx, &commit)
	if err == nil && !r.GetSucceeded() {
		err = fmt.Errorf("%w: a key changed after it was read", history.ErrAborted)
	}
	return payload.Encode(done), r.GetHeader(), err
}

func (c *caller) readLists(ctx context.Context, kv pb.KVClient, steps []payload.Step) (
	lists []txnList, _ *pb.ResponseHeader, _ error,
) {
	var reads pb.TxnRequest
	for _, s := range steps {
		if indexOfList(lists, s.Key) < 0 {
			lists = append(lists, txnList{key: s.Key})
			read := &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(s.Key), Serializable: c.staleReads}}
			reads.Success = append(reads.Success, &pb.RequestOp{Request: read})
		}
	}
	r, err := kv.Txn(ctx, &reads)
	results := r.GetResponses()
	for i := range min(len(lists), len(results)) {
		for _, found := range results[i].GetResponseRange().GetKvs() {
			lists[i].text = string(found.GetValue())
			lists[i].revision = found.GetModRevision()
		}
	}
	return lists, r.GetHeader(), err
}

func indexOfList(lists []txnList, key string) int {
	return slices.IndexFunc(lists, func(l txnList) bool { return l.key == key })
}

// parseValues parses the list's numbers. A malformed number becomes -1, which the checker reports because no client
// appends that value.
func (l *txnList) parseValues() (values []int64) {
	for word := range strings.FieldsSeq(l.text) {
		n, err := strconv.ParseInt(word, 10, 64)
		if err != nil {
			n = -1
		}
		values = append(values, n)
	}
	return values
}
