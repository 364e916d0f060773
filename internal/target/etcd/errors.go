package etcd

import (
	"errors"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/client"
)

// A refusal is an etcd error which guarantees that a write was not applied and never will be. After any other error the
// outcome is unknown, even if the error sounds final:
//
//   - "server stopped", "request timed out" and "leader changed": the write was proposed and may still be committed.
//   - "database space exceeded": a write that finds the quota exhausted when it is applied still takes effect
//     (quotaApplierV3 in etcdserver/apply).
//
// Refusals are matched by message, because some lose their gRPC code on the way, such as etcd's "too many requests".
type refusal struct {
	text   string // the error message, or a prefix of it
	result client.Result
	origin string // when and where etcd 3.5 to 3.7 returns the error
}

var refusals = []refusal{
	{
		rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooManyRequests), client.NotApplied,
		"before it is proposed, while much is committed and not applied: processInternalRaftRequestOnce",
	},
	{
		rpctypes.ErrorDesc(rpctypes.ErrGRPCNoLeader), client.NotApplied,
		"before the request is looked at, since we ask for it: newUnaryInterceptor",
	},
	{rpctypes.ErrorDesc(rpctypes.ErrGRPCNotCapable), client.NotApplied, "the same, while a cluster comes up"},
	{
		"raft proposal dropped", client.NotApplied,
		"by the node's own Raft, which has no leader or hands its lead over: raft.Step; a proposal that was sent on to the leader is dropped in silence",
	},

	{
		rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner), client.Refused,
		"before the request is looked at: newUnaryInterceptor",
	},
	{
		rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooLarge), client.Refused,
		"before it is proposed: processInternalRaftRequestOnce",
	},
	{"grpc: received message larger than max", client.Refused, "by gRPC, before etcd has it"},
	{rpctypes.ErrorDesc(rpctypes.ErrGRPCEmptyKey), client.Refused, "checkPutRequest, checkTxnRequest"},
	{rpctypes.ErrorDesc(rpctypes.ErrGRPCTooManyOps), client.Refused, "checkTxnRequest"},
	{rpctypes.ErrorDesc(rpctypes.ErrGRPCDuplicateKey), client.Refused, "checkIntervals"},
}

// classifyError returns the result of an operation whose request was sent and failed with err. broken is true if the
// node did not respond at all.
func classifyError(err error, read bool) (result client.Result, broken bool) {
	if access.IsRefused(err) || errors.Is(err, history.ErrAborted) {
		return client.Refused, false
	}
	if e, ok := errors.AsType[loginError](err); ok {
		_, broken = classifyError(e.error, true)
		return client.NotApplied, broken
	}
	st, _ := status.FromError(err)
	if st.Message() == plan.InjectedMessage { // The code is not etcd's, and a retry would hide the fault.
		if read {
			return client.Refused, false
		}
		return client.OutcomeUnknown, false
	}
	for _, r := range refusals {
		if strings.HasPrefix(st.Message(), r.text) {
			return r.result, false
		}
	}
	switch st.Code() {
	case codes.DeadlineExceeded, codes.Canceled:
		return client.OutcomeUnknown, true
	case codes.Unavailable: // This code comes from etcd itself, or from gRPC when the connection breaks.
		broken = !strings.HasPrefix(st.Message(), "etcdserver: ")
	}
	if read { // A read changes nothing, so it is always safe to retry.
		return client.NotApplied, broken
	}
	return client.OutcomeUnknown, broken
}
