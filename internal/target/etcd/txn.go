package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// newConditionalPut returns a transaction that writes the value if the condition holds, and reads the key otherwise.
func newConditionalPut(condition *pb.Compare, key, value string) *pb.TxnRequest {
	return &pb.TxnRequest{
		Compare: []*pb.Compare{condition},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key)}}}},
	}
}

// compareValue returns the condition that key has the given value. It never holds for an absent key.
func compareValue(key, value string) *pb.Compare {
	return &pb.Compare{
		Key: []byte(key), Target: pb.Compare_VALUE, Result: pb.Compare_EQUAL,
		TargetUnion: &pb.Compare_Value{Value: []byte(value)},
	}
}

// compareRevision returns the condition that key was last written at the given revision. Revision 0 means that the key
// is absent.
func compareRevision(key string, revision int64) *pb.Compare {
	return &pb.Compare{
		Key: []byte(key), Target: pb.Compare_MOD, Result: pb.Compare_EQUAL,
		TargetUnion: &pb.Compare_ModRevision{ModRevision: revision},
	}
}

// failureBranchKVs returns what a [newConditionalPut] transaction read when its condition did not hold.
func failureBranchKVs(r *pb.TxnResponse) []*mvccpb.KeyValue {
	for _, op := range r.GetResponses() {
		return op.GetResponseRange().GetKvs()
	}
	return nil
}

// firstValue returns the value of the single key that was read, or nil if the key is absent.
func firstValue(kvs []*mvccpb.KeyValue) *string {
	if len(kvs) == 0 {
		return nil
	}
	v := string(kvs[0].GetValue())
	return &v
}
