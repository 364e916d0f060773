package etcd

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"brownout/internal/plan"
	"brownout/internal/target/client"
)

func TestErrorsAreClassifiedByWhetherTheRequestMayHaveApplied(t *testing.T) {
	type classification struct {
		result client.Result
		broken bool
	}
	notApplied, refused, unknown := classification{result: client.NotApplied}, classification{result: client.Refused}, classification{result: client.OutcomeUnknown}
	unknownNoReply, notAppliedNoReply := classification{client.OutcomeUnknown, true}, classification{client.NotApplied, true}
	for _, tt := range []struct {
		name        string
		err         error
		write, read classification
	}{
		{"no leader", rpctypes.ErrGRPCNoLeader, notApplied, notApplied},
		{"too many requests", rpctypes.ErrGRPCRequestTooManyRequests, notApplied, notApplied},
		{"too many requests without the gRPC code", status.Error(codes.Unknown, "etcdserver: too many requests"), notApplied, notApplied},
		{"Raft dropped the proposal", status.Error(codes.Unknown, "raft proposal dropped"), notApplied, notApplied},
		{"too large", rpctypes.ErrGRPCRequestTooLarge, refused, refused},
		{"too large for gRPC", status.Error(codes.ResourceExhausted, "grpc: received message larger than max (9 vs. 8)"), refused, refused},

		{"proposal timed out", rpctypes.ErrGRPCTimeout, unknown, notApplied},
		{"proposal timed out after a leader failure", rpctypes.ErrGRPCTimeoutDueToLeaderFail, unknown, notApplied},
		{"proposal timed out after a lost connection", rpctypes.ErrGRPCTimeoutDueToConnectionLost, unknown, notApplied},
		{"the leader changed", rpctypes.ErrGRPCLeaderChanged, unknown, notApplied},
		{"the server stops", rpctypes.ErrGRPCStopped, unknown, notApplied},
		{"database quota exceeded", rpctypes.ErrGRPCNoSpace, unknown, notApplied},
		{"unrecognized etcd error", status.Error(codes.Unknown, "etcdserver: of next year"), unknown, notApplied},
		{"error that is not a gRPC status", errors.New("strange"), unknown, notApplied},
		{"an injected error", status.Error(codes.Unavailable, plan.InjectedMessage), unknown, refused},

		{"deadline exceeded", status.FromContextError(context.DeadlineExceeded).Err(), unknownNoReply, unknownNoReply},
		{"request canceled", status.FromContextError(context.Canceled).Err(), unknownNoReply, unknownNoReply},
		{"the connection broke", status.Error(codes.Unavailable, "error reading from server: EOF"), unknownNoReply, notAppliedNoReply},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for read, want := range map[bool]classification{false: tt.write, true: tt.read} {
				if result, broken := classifyError(tt.err, read); (classification{result, broken}) != want {
					t.Errorf("read %v: result %d, broken %v; want %+v", read, result, broken, want)
				}
			}
		})
	}
}

// Each entry of refusals must have a message and an origin, and a result which means that the write was not applied.
func TestKnownErrorTableIsWellFormed(t *testing.T) {
	for _, r := range refusals {
		if r.text == "" || r.origin == "" || (r.result != client.NotApplied && r.result != client.Refused) {
			t.Errorf("%+v", r)
		}
	}
}

func TestSettingsValidationRejectsBadTimeoutsAndReservedFlags(t *testing.T) {
	for _, tt := range []struct {
		name   string
		config map[string]string
		want   string // a part of the expected message; "" if the settings are valid
	}{
		{"no settings", nil, ""},
		{"valid timeouts and flags", map[string]string{"heartbeat": "10ms", "election": "50ms", "flags": "--max-txn-ops=256 --log-level debug"}, ""},
		{"election timeout too short", map[string]string{"election": "400ms"}, "less than 5 times heartbeat 100ms"},
		{"heartbeat interval too long", map[string]string{"heartbeat": "500ms"}, "election 1s is less than"},
		{"heartbeat not in whole milliseconds", map[string]string{"heartbeat": "1500us"}, "whole milliseconds"},
		{"flag that brownout sets", map[string]string{"flags": "--data-dir=/tmp"}, "--data-dir is set by brownout"},
		{
			"flag that has its own setting",
			map[string]string{"flags": "--max-txn-ops 9 --quota-backend-bytes 9"},
			"use the setting quota",
		},
		{"argument that is not a flag", map[string]string{"flags": "debug"}, "is not a flag"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var messages []string
			for _, m := range checkSettings(tt.config) {
				messages = append(messages, m.Msg)
			}
			if got := strings.Join(messages, "; "); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
				t.Errorf("said %q, want %q", got, tt.want)
			}
		})
	}
}
