package requests

import "brownout/internal/sys/tracepoint"

// Sizes of HTTP/2's control frames, in bytes. No frame is smaller than its header.
const (
	frameHeaderSize  = 9
	windowUpdateSize = 13
	pingSize         = 17
)

const (
	// pingWeight is the number of messages for which one acknowledged ping makes a connection count as a stream.
	pingWeight = 12
	// certainPingScore is the score from which the pings are too regular to be a coincidence of sizes.
	certainPingScore = 3 * pingWeight
)

// tlsAlertSize is the size of an alert, such as the one that closes a connection. TLS 1.3 sends alerts as data.
const tlsAlertSize = 2

// tlsOverheads holds the number of bytes that encryption adds to a record: in TLS 1.3, and in TLS 1.2 with AES-GCM.
var tlsOverheads = [...]int{17, 24}

// A tlsState recognizes HTTP/2 inside TLS from the sizes and the order of the records. It has one detector for each of
// tlsOverheads, because the handshake may not have been seen.
//
// Such a connection is a stream. Its records do not show which call they belong to, and two callers that share the
// connection can look exactly like one caller with shorter calls.
type tlsState struct {
	detected  bool
	detectors [len(tlsOverheads)]http2Detector
}

// An http2Detector looks for HTTP/2's control frames in a series of message sizes. A size alone proves nothing, because
// other protocols have messages of the same sizes.
type http2Detector struct {
	ruledOut bool // whether a message was too small for a frame
	last     sizedMessage
	// clientSentData and serverSentData are set by a message that is no control frame, and cleared when a ping counts.
	clientSentData, serverSentData bool
	lastPing                       sizedMessage // the latest ping that was acknowledged
	pingScore                      int
}

// A sizedMessage is the content of one TLS record, of which only the size is known.
type sizedMessage struct {
	size       int
	fromClient bool
	at         int64
}

// addRecords passes the TLS records of a read or write to the socket's detectors.
func (s *socket) addRecords(e *tracepoint.Event, now int64) {
	for _, length := range e.RecordLengths {
		if length == 0 {
			return
		}
		s.tls.detected = true
		for i, overhead := range tlsOverheads {
			if s.tls.detectors[i].add(sizedMessage{int(length) - overhead, s.isFromClient(e), now}) {
				s.multiplexed = true
			}
		}
	}
}

// suspectsHTTP2 reports whether the connection has recently had what looks like a ping and its acknowledgement.
func (state *tlsState) suspectsHTTP2() bool {
	for i := range state.detectors {
		if d := &state.detectors[i]; d.pingScore > 0 && !d.ruledOut {
			return true
		}
	}
	return false
}

// add adds the next message, and reports whether the connection is now certain to carry HTTP/2.
func (d *http2Detector) add(m sizedMessage) bool {
	if m.size == tlsAlertSize {
		return false
	}
	last := d.last
	d.last = m
	d.ruledOut = d.ruledOut || m.size < frameHeaderSize
	switch {
	case d.ruledOut:
		return false
	case last.isWindowUpdate() && m.fromClient == last.fromClient && m.at-last.at > minMessageGap:
		return true // in a protocol of requests and replies, the other side would have been next
	case last.mayBePing() && m.fromClient != last.fromClient && m.size == pingSize:
		d.addPing(last)
	case m.size > pingSize && !m.mayBePing():
		d.clientSentData = d.clientSentData || m.fromClient
		d.serverSentData = d.serverSentData || !m.fromClient
		d.pingScore = max(d.pingScore-1, 0)
	}
	return d.pingScore >= certainPingScore
}

// addPing records an acknowledged ping. The ping counts only if it accompanies a call: both sides have sent data, or
// one side has and both sides ping.
func (d *http2Detector) addPing(ping sizedMessage) {
	bothPing := d.lastPing.size != 0 && d.lastPing.fromClient != ping.fromClient
	d.lastPing = ping
	if (d.clientSentData && d.serverSentData) || (bothPing && (d.clientSentData || d.serverSentData)) {
		d.pingScore += pingWeight
		d.clientSentData = false
		d.serverSentData = false
	}
}

// isWindowUpdate reports whether the message has the size of a window update for the connection, or for both the
// connection and a call.
func (m sizedMessage) isWindowUpdate() bool {
	return m.size == windowUpdateSize || m.size == 2*windowUpdateSize
}

// mayBePing reports whether the message has the size of a ping, which may follow a window update and the
// acknowledgement of another ping.
func (m sizedMessage) mayBePing() bool {
	switch m.size - pingSize {
	case 0, windowUpdateSize, pingSize, windowUpdateSize + pingSize:
		return true
	}
	return false
}
