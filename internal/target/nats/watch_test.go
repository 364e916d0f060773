package nats

import (
	"errors"
	"strings"
	"testing"

	"brownout/internal/workload/catalog"
)

func TestDecodeWatchEventDetectsDeletesAndSequenceGaps(t *testing.T) {
	put := catalog.Entry{Key: "k1", Value: "v1", Revision: 17}
	for _, tt := range []struct {
		reply, header, data string
		want                catalog.Entry
		err                 error
	}{
		{"$JS.ACK.KV_brownout.c.1.17.4.1700000000.0", "", "v1", put, nil},
		{"$JS.ACK._.account.KV_brownout.c.1.17.4.1700000000.0", "", "v1", put, nil},
		{"$JS.ACK.s.c.1.17.4.1.0", headerOperation + ": DEL", "", catalog.Entry{Key: "k1", Revision: 17, Deleted: true}, nil},
		{"$JS.ACK.KV_brownout.c.1.17.5.1700000000.0", "", "v1", catalog.Entry{}, errMessagesDropped},
		{"", "", "v1", catalog.Entry{}, errProtocol},
	} {
		m := message{subject: keyPrefix + "k1", replySubject: tt.reply, header: tt.header, data: []byte(tt.data)}
		if got, err := decodeEvent(m, new(int64(3))); got != tt.want || !errors.Is(err, tt.err) {
			t.Errorf("%q: %+v, %v; want %+v, %v", tt.reply, got, err, tt.want, tt.err)
		}
	}
}

// A flow-control message must get a reply, and a heartbeat must reveal a dropped message.
func TestWatchHandlesFlowControlAndHeartbeats(t *testing.T) {
	var sent strings.Builder
	if err := replyToControlMessage(&sent, message{status: statusControl, replySubject: "$JS.FC.x"}, 3); err != nil ||
		sent.String() != "PUB $JS.FC.x 0\r\n\r\n" {
		t.Errorf("sent %q, error %v", sent.String(), err)
	}
	heartbeat := message{status: statusControl, header: "Nats-Last-Consumer: 4"}
	if err := replyToControlMessage(&sent, heartbeat, 3); !errors.Is(err, errMessagesDropped) {
		t.Errorf("a heartbeat after a dropped message: %v", err)
	}
}
