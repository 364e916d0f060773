package httpproxy

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// writeFrame writes the frame that a text such as "DATA 1 100 end" describes.
func writeFrame(w io.Writer, text string) {
	words := append(strings.Fields(text), "", "")
	id, _ := strconv.Atoi(words[1])
	n, _ := strconv.Atoi(words[2])
	ends := strings.HasSuffix(text, "end")

	p := newHTTP2Peer(nil, nil) // a new encoder refers to no earlier header
	switch words[0] {
	case "HEADERS":
		header := part{kind: http2.FrameHeaders, fields: []hpack.HeaderField{{Name: ":path", Value: words[2]}}}
		if n > 0 {
			header.fields[0].Name = ":status"
		}
		if ends {
			header.flags = endStream
		}
		p.writePart(uint32(id), header)
	case "PUSH":
		p.writePart(uint32(id), part{kind: http2.FramePushPromise, payload: uint32Payload(uint32(n))})
	case "DATA":
		_ = p.framer.WriteData(uint32(id), ends, make([]byte, n))
	case "PADDING":
		_ = p.framer.WriteDataPadded(uint32(id), ends, nil, make([]byte, n-1))
	case "RST":
		_ = p.framer.WriteRSTStream(uint32(id), http2.ErrCode(n))
	case "WINDOW":
		_ = p.framer.WriteWindowUpdate(uint32(id), uint32(n))
	case "GOAWAY":
		_ = p.framer.WriteGoAway(uint32(id), http2.ErrCode(n), []byte(words[3]))
	case "PING", "PONG":
		_ = p.framer.WritePing(words[0] == "PONG", [8]byte{})
	case "SET":
		_ = p.framer.WriteSettings(http2.Setting{ID: http2.SettingID(id), Val: uint32(n)})
	case "ACK":
		_ = p.framer.WriteSettingsAck()
	}
	_, _ = p.out.WriteTo(w)
}

// describeFrame is the inverse of writeFrame.
func describeFrame(f frame) string {
	header := f.Header()
	ifFlagged := func(yes, no string) string {
		if header.Flags.Has(endStream) { // also the flag of an acknowledgement
			return yes
		}
		return no
	}
	switch typed := f.Frame.(type) {
	case *http2.HeadersFrame:
		return fmt.Sprintf("HEADERS %d %s%s", header.StreamID, f.fields[0].Value, ifFlagged(" end", ""))
	case *http2.PushPromiseFrame:
		return fmt.Sprintf("PUSH %d %d", header.StreamID, typed.PromiseID)
	case *http2.DataFrame:
		return fmt.Sprintf("DATA %d %d%s", header.StreamID, header.Length, ifFlagged(" end", ""))
	case *http2.RSTStreamFrame:
		return fmt.Sprintf("RST %d %d", header.StreamID, typed.ErrCode)
	case *http2.WindowUpdateFrame:
		return fmt.Sprintf("WINDOW %d %d", header.StreamID, typed.Increment)
	case *http2.GoAwayFrame:
		return strings.TrimSpace(fmt.Sprintf("GOAWAY %d %d %s", typed.LastStreamID, typed.ErrCode, typed.DebugData()))
	case *http2.PingFrame:
		return ifFlagged("PONG", "PING")
	case *http2.SettingsFrame:
		if !typed.IsAck() {
			return fmt.Sprintf("SET %d %d", typed.Setting(0).ID, typed.Setting(0).Val)
		}
	}
	return "ACK"
}

// playFrames runs a script on a new connection, with a rule for the path /hit. Each line has a frame that the caller
// (>) or the callee (<) sends, or a pause. After "=" follows all that arrives, unless that is just the same frame.
func playFrames(t *testing.T, action Action, script string) fixture {
	f, front := startInMemoryProxy(t)
	f.inject(HTTP, "/hit", action, Rule{Delay: time.Second, Status: 503})
	caller, _ := front.Dial()
	callee, _ := f.callee.Accept()
	_, _ = io.WriteString(caller, http2.ClientPreface)
	_, _ = io.CopyN(io.Discard, callee, int64(len(http2.ClientPreface)))

	var mu sync.Mutex
	arrived := map[string]string{}
	senders := map[string]io.ReadWriteCloser{">": caller, "<": callee}
	for direction, receiver := range map[string]io.Reader{">": callee, "<": caller} {
		go func() {
			frames := newFrameReader(receiver)
			for next, err := frames.read(); err == nil; next, err = frames.read() {
				mu.Lock()
				arrived[direction] += " " + direction + describeFrame(next)
				mu.Unlock()
			}
		}()
	}

	for line := range strings.Lines(">SET 2 1\n<SET 3 100\n>ACK\n<ACK" + script) {
		step, want, differs := strings.Cut(strings.TrimSpace(line), " =")
		if !differs {
			want = " " + step
		}
		if pause, err := time.ParseDuration(step); err == nil {
			time.Sleep(pause)
		} else if step[1:] == "CLOSE" {
			senders[step[:1]].Close()
		} else {
			writeFrame(senders[step[:1]], step[1:])
		}

		synctest.Wait()
		mu.Lock()
		if got := arrived[">"] + arrived["<"]; got != want {
			t.Errorf("after %s: got %q, want %q", step, got, want)
		}
		clear(arrived)
		mu.Unlock()
	}
	return f
}

var frameScripts = []struct {
	name   string
	action Action
	script string
}{
	{"frames pass unchanged", Fail, `
		>HEADERS 1 /a
		>HEADERS 5 /b end
		>HEADERS 7 /c end
		>DATA 1 100
		<WINDOW 1 100
		<WINDOW 0 100
		>PING
		<PONG
		<RST 5 7
		<PUSH 7 2
		<HEADERS 2 200 end
		>RST 7 11
		<GOAWAY 2147483647 0 soon
		<GOAWAY 1 11 now
		<HEADERS 1 200 end
		<RST 1 0
		>GOAWAY 2 0`},
	{"padding is refunded", Fail, `
		>HEADERS 1 /a
		>PADDING 1 9 = >DATA 1 0 <WINDOW 1 9 <WINDOW 0 9`},
	{"GOAWAY after reordered ids", Delay, `
		>HEADERS 1 /hit end =
		>HEADERS 3 /a end
		1s = >HEADERS 5 /hit end
		>HEADERS 5 /b end = >HEADERS 7 /b end
		<GOAWAY 5 0 = <GOAWAY 5 0 <RST 5 7
		<HEADERS 5 200 end = <HEADERS 1 200 end`},
	{"GOAWAY ends a delay", Delay, `
		>HEADERS 1 /hit end =
		<GOAWAY 2147483647 0 = >HEADERS 1 /hit end <GOAWAY 2147483647 0`},
	{"held DATA obeys a window that has shrunk", Delay, `
		>HEADERS 1 /hit =
		>DATA 1 100 end = <WINDOW 0 100
		<SET 4 60
		>ACK
		1s = >HEADERS 1 /hit >DATA 1 60
		<WINDOW 1 60 = >DATA 1 40 end
		<WINDOW 0 130 = <WINDOW 0 30`},
	{"an abandoned request yields its stream", Delay, `
		<SET 3 1
		>ACK
		>HEADERS 1 /hit end =
		>RST 1 8 =
		1s = >HEADERS 1 /hit end
		>HEADERS 3 /a end = >RST 1 8 >HEADERS 3 /a end`},
	{"a delayed request outlives its connection", Delay, `
		>HEADERS 1 /a end
		>HEADERS 3 /hit end =
		>GOAWAY 0 0 =
		>CLOSE = >RST 1 8
		1s = >HEADERS 3 /hit end >GOAWAY 0 0
		10s = >RST 3 8`},
	{"an injected error keeps the windows right", Fail, `
		>HEADERS 1 /hit = <HEADERS 1 503 <DATA 1 20 end <RST 1 0
		>DATA 1 100 = <WINDOW 0 100
		>WINDOW 0 50 = >WINDOW 0 30`},
	{"a dropped reply is refunded", DropReply, `
		>HEADERS 1 /hit end
		<HEADERS 1 103
		<HEADERS 1 200 =
		<DATA 1 100 = >WINDOW 1 100 >WINDOW 0 100
		<RST 1 2 =
		>PING = <PONG`},
	{"a refusal is no reply", DropReply, `
		>HEADERS 1 /hit end
		<RST 1 7`},
}

func TestHTTP2FramesAreRelayed(t *testing.T) {
	for _, tt := range frameScripts {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playFrames(t, tt.action, tt.script) })
		})
	}
}

func TestHTTP2WaitRecordsWhoEndedIt(t *testing.T) {
	for ending, gaveUp := range map[string]bool{
		">RST 1 8 =":                        true,
		">CLOSE =":                          true,
		"<GOAWAY 1 0\n<CLOSE =\n>RST 1 8 =": true,
		"<CLOSE =\n>CLOSE =":                false,
		"<GOAWAY 1 11\n>CLOSE =":            false,
		">HEADERS 3 /a\n>PING\n>CLOSE =":    false,
	} {
		synctest.Test(t, func(t *testing.T) {
			f := playFrames(t, DropReply, "\n>HEADERS 1 /hit end\n<HEADERS 1 200 end =\n3s =\n"+ending)
			if w := f.onlyWait(t); w.GaveUp != gaveUp || w.length() != 3*time.Second {
				t.Errorf("%q: %+v, want 3s and GaveUp = %t", ending, w, gaveUp)
			}
		})
	}
}

const emptySettings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

func (f fixture) connectHTTP2(t *testing.T) (caller, callee peer) {
	caller, callee = f.connect(t)
	caller.send(http2.ClientPreface + emptySettings)
	callee.expect(http2.ClientPreface + emptySettings)
	return caller, callee
}

func TestHTTP2ConnectionEndsAsItsPeerEndedIt(t *testing.T) {
	f := startProxy(t)
	for _, greeting := range []string{emptySettings, "HTTP/1.1 505 No\r\n\r\n"} {
		for _, calleeEnds := range []bool{false, true} {
			connect := func() (first, second peer) {
				caller, callee := f.connectHTTP2(t)
				callee.send(greeting)
				caller.expect(greeting)
				if calleeEnds {
					return callee, caller
				}
				return caller, callee
			}

			first, second := connect()
			resetConn(first.TCPConn)
			second.expectEnd(syscall.ECONNRESET)

			first, second = connect()
			_ = first.CloseWrite()
			second.expectEnd(io.EOF)
			second.send(emptySettings)
			second.Close()
			first.expect(emptySettings)
			first.expectEnd(io.EOF)
		}
	}
}

func TestHeaderBlockMayBeginWithTwoSizeUpdates(t *testing.T) {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	reader := newFrameReader(nil)
	field := hpack.HeaderField{Name: "a", Value: "b"}
	for range 2 {
		_ = encoder.WriteField(field)
		if got, err := reader.decode(block.Next(block.Len())); err != nil || len(got) != 1 || got[0] != field {
			t.Fatalf("got %v, %v", got, err)
		}
		encoder.SetMaxDynamicTableSize(100)
		encoder.SetMaxDynamicTableSize(200)
	}
}

// In the input, a byte before each frame selects its sender, or lets the delays pass.
func FuzzRelayWritesValidFramesWithinTheWindow(f *testing.F) {
	for _, tt := range frameScripts {
		var input bytes.Buffer
		for line := range strings.Lines(strings.TrimSpace(tt.script)) {
			step, _, _ := strings.Cut(strings.TrimSpace(line), " =")
			input.WriteByte(step[0])
			writeFrame(&input, step[1:])
		}
		f.Add(string(tt.action), input.Bytes())
	}

	f.Fuzz(func(t *testing.T, action string, input []byte) {
		rule := Rule{RuleID{Match{Protocol: HTTP, Path: "/hit"}, Action(action)}, 100, time.Hour, 503}
		proxy := &Proxy{rules: []Rule{rule}, ledger: ledger{}, calls: callLog{}}
		r := newHTTP2Relay(&connection{proxy: proxy}, nil, nil)
		feedRelay(r, bytes.NewBuffer(input))

		r.mu.Lock()
		defer r.mu.Unlock()
		for s := range r.streams {
			s.atCaller.wasReset = true
			s.atCallee.wasReset = true
			r.advance(s)
		}
		for _, p := range []*http2Peer{r.caller, r.callee} {
			if p.window < 0 || p.queuedBytes != 0 || len(p.streams) > 0 {
				t.Errorf("left: window %d, %d queued bytes, %d streams", p.window, p.queuedBytes, len(p.streams))
			}
			for frames := newFrameReader(&p.out); p.out.Len() > 0; {
				if _, err := frames.read(); err != nil {
					t.Fatalf("the relay wrote an invalid frame: %v", err)
				}
			}
		}
	})
}

func feedRelay(r *http2Relay, input *bytes.Buffer) {
	senders := map[byte]*http2Peer{'>': r.caller, '<': r.callee}
	readers := map[byte]*frameReader{'>': newFrameReader(input), '<': newFrameReader(input)}
	for step, err := input.ReadByte(); err == nil; step, err = input.ReadByte() {
		if senders[step] == nil {
			r.mu.Lock()
			for s := range r.streams {
				s.isDelayed = false
				r.advance(s)
			}
			r.mu.Unlock()
		} else if next, err := readers[step].read(); err != nil || r.receive(senders[step], next) != nil {
			return
		}
	}
}
