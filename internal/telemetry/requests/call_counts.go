package requests

import "brownout/internal/run"

// setCallCounts records the number of calls that r made to each peer in the longest of the merged steps that wait for
// that peer. It counts calls instead of steps, because the steps of a long request are sampled.
func (r *request) setCallCounts(merged []step) {
	longest := map[run.Endpoint]*step{}
	for i, s := range merged {
		if s.State == run.StatePeer && s.Why == "" && (longest[s.Peer] == nil || s.NS > longest[s.Peer].NS) {
			longest[s.Peer] = &merged[i]
		}
	}
	for _, c := range r.calls {
		if wait := longest[c.socket.peer]; wait != nil && c.parent == r && !c.isConnect && c.start < r.finishTime() {
			wait.Calls++
		}
	}
}
