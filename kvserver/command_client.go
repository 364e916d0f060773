package kvserver

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/kvserver/internal/resp"
)

// A clientIdentity holds the name, library and protocol version that a client has declared. [frontEnd.mu] guards it.
type clientIdentity struct {
	name, libName, libVersion string
	resp3                     bool
}

// replyNoSuchUser is the error that Redis returns for an unknown user (see acl.c in its source).
const replyNoSuchUser = "WRONGPASS invalid username-password pair or user is disabled."

// replyBadClientName is the error that Redis returns for an invalid client name (see networking.c in its source).
const replyBadClientName = "ERR Client names cannot contain spaces, newlines or special characters."

// authCommand answers AUTH like a Redis whose default user has no password: it accepts any password for that user.
func authCommand(_ *frontEnd, w *resp.Writer, _ *client, args [][]byte) {
	switch {
	case len(args) == 2:
		w.Fail("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
	case len(args) > 3:
		w.Fail("ERR syntax error")
	case string(args[1]) != "default":
		w.Fail(replyNoSuchUser)
	default:
		w.SimpleString("OK")
	}
}

// helloCommand answers HELLO [version [AUTH user password] [SETNAME name]] and switches the connection to that version
// of the protocol.
func helloCommand(f *frontEnd, w *resp.Writer, cl *client, args [][]byte) {
	resp3 := w.UseRESP3
	name := []byte(nil)
	if len(args) > 1 {
		switch n, ok := resp.ParseInt(args[1]); {
		case !ok:
			w.Fail("ERR Protocol version is not an integer or out of range")
			return
		case n != 2 && n != 3:
			w.Fail("NOPROTO unsupported protocol version")
			return
		default:
			resp3 = n == 3
		}
	}
	for i := 2; i < len(args); i++ {
		switch left := len(args) - i - 1; {
		case equalsAnyFold(args[i], "auth") && left >= 2:
			if string(args[i+1]) != "default" {
				w.Fail(replyNoSuchUser)
				return
			}
			i += 2
		case equalsAnyFold(args[i], "setname") && left >= 1:
			name = args[i+1]
			if !isValidClientName(name) {
				w.Fail(replyBadClientName)
				return
			}
			i++
		default:
			w.Fail("ERR Syntax error in HELLO option '" + string(args[i]) + "'")
			return
		}
	}
	w.UseRESP3 = resp3
	f.withIdentity(cl, func(me *clientIdentity) {
		me.resp3 = resp3
		if name != nil {
			me.name = string(name)
		}
	})
	w.Map(7)
	for _, s := range []string{"server", "kvserver", "version", redisVersion, "proto"} {
		w.Bulk(s)
	}
	w.Number(map[bool]int64{false: 2, true: 3}[resp3])
	w.Bulk("id")
	w.Number(cl.id)
	for _, s := range []string{"mode", redisMode, "role", f.role(), "modules"} {
		w.Bulk(s)
	}
	w.Array(0)
}

// resetCommand answers RESET, which returns the connection to its initial state.
func resetCommand(f *frontEnd, w *resp.Writer, cl *client, _ [][]byte) {
	w.UseRESP3 = false
	cl.allowStaleReads = false
	f.withIdentity(cl, func(me *clientIdentity) {
		me.name = ""
		me.resp3 = false
	})
	w.SimpleString("RESET")
}

// withIdentity calls change with the connection's identity while holding f.mu.
func (f *frontEnd) withIdentity(cl *client, change func(*clientIdentity)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&cl.clientIdentity)
}

// isValidClientName reports whether Redis would accept name as the name of a client or a library.
func isValidClientName(name []byte) bool {
	return len(name) <= maxSessionIDBytes && !slices.ContainsFunc(name, func(c byte) bool { return c < '!' || c > '~' })
}

// clientCommand answers CLIENT. Client libraries keep working when they get an error for an unsupported subcommand.
func clientCommand(f *frontEnd, w *resp.Writer, cl *client, args [][]byte) {
	sub := args[1]
	rest := args[2:]
	onOff := len(rest) == 1 && equalsAnyFold(rest[0], "on", "off")
	switch {
	case equalsAnyFold(sub, "id") && len(rest) == 0:
		w.Number(cl.id)
	case equalsAnyFold(sub, "getname") && len(rest) == 0:
		var name string
		f.withIdentity(cl, func(me *clientIdentity) { name = me.name })
		if name == "" {
			w.Null()
		} else {
			w.Bulk(name)
		}
	case equalsAnyFold(sub, "setname") && len(rest) == 1:
		if !isValidClientName(rest[0]) {
			w.Fail(replyBadClientName)
			return
		}
		f.withIdentity(cl, func(me *clientIdentity) { me.name = string(rest[0]) })
		w.SimpleString("OK")
	case equalsAnyFold(sub, "setinfo") && len(rest) == 2:
		f.clientSetInfo(w, cl, rest[0], rest[1])
	case equalsAnyFold(sub, "info") && len(rest) == 0:
		w.Text(f.describeClients(cl))
	case equalsAnyFold(sub, "list") && len(rest) == 0:
		w.Text(f.describeClients())
	case equalsAnyFold(sub, "no-evict", "no-touch") && onOff, equalsAnyFold(sub, "reply") && len(rest) == 1 &&
		equalsAnyFold(rest[0], "on"):
		w.SimpleString("OK")
	case equalsAnyFold(sub, "no-evict", "no-touch") && len(rest) == 1:
		w.Fail("ERR syntax error")
	case equalsAnyFold(sub, "tracking") && len(rest) > 0:
		handleClientTracking(w, rest)
	case equalsAnyFold(sub, "caching"):
		w.Fail("ERR CLIENT CACHING is not supported: clients are not told when a value changes, so they must not keep it")
	case equalsAnyFold(sub, "id", "getname", "setname", "setinfo", "info", "list", "no-evict", "no-touch", "tracking"):
		w.Fail("ERR wrong number of arguments for 'client|" + strings.ToLower(string(sub)) + "' command")
	default:
		w.Fail(fmt.Sprintf("ERR unknown subcommand '%.128s'. Try CLIENT HELP.", sub))
	}
}

// handleClientTracking answers CLIENT TRACKING. It accepts ON only with OPTIN, because then nothing is tracked before
// CLIENT CACHING YES, which is refused. Without OPTIN the client would at once rely on invalidation messages, which
// kvserver does not send.
func handleClientTracking(w *resp.Writer, options [][]byte) {
	optin := len(options) > 1 &&
		!slices.ContainsFunc(options[1:], func(o []byte) bool { return !equalsAnyFold(o, "optin", "noloop") }) &&
		slices.ContainsFunc(options[1:], func(o []byte) bool { return equalsAnyFold(o, "optin") })
	switch {
	case equalsAnyFold(options[0], "off"), equalsAnyFold(options[0], "on") && optin:
		w.SimpleString("OK")
	case equalsAnyFold(options[0], "on"):
		w.Fail("ERR CLIENT TRACKING is not supported but with OPTIN: clients are not told when a value changes")
	default:
		w.Fail("ERR syntax error")
	}
}

// clientSetInfo answers CLIENT SETINFO, which sets the name or the version of the client's library.
func (f *frontEnd) clientSetInfo(w *resp.Writer, cl *client, what, value []byte) {
	switch {
	case !equalsAnyFold(what, "lib-name", "lib-ver"):
		w.Fail(fmt.Sprintf("ERR Unrecognized option '%.128s'", what))
	case !isValidClientName(value):
		w.Fail(fmt.Sprintf("ERR %s cannot contain spaces, newlines or special characters.",
			strings.ToLower(string(what))))
	default:
		f.withIdentity(cl, func(me *clientIdentity) {
			if equalsAnyFold(what, "lib-name") {
				me.libName = string(value)
			} else {
				me.libVersion = string(value)
			}
		})
		w.SimpleString("OK")
	}
}

// describeClients returns one line in the format of CLIENT LIST for each given connection, or for all connections if
// none is given.
func (f *frontEnd) describeClients(clients ...*client) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(clients) == 0 {
		for cl := range f.conns {
			clients = append(clients, cl)
		}
		slices.SortFunc(clients, func(a, b *client) int { return int(a.id - b.id) })
	}
	var b strings.Builder
	for _, cl := range clients {
		me := &cl.clientIdentity
		version := 2
		if me.resp3 {
			version = 3
		}
		fmt.Fprintf(&b, "id=%d addr=%s laddr=%s name=%s age=%d flags=N db=0 sub=0 psub=0 user=default resp=%d lib-name=%s lib-ver=%s\n",
			cl.id, cl.conn.RemoteAddr(), cl.conn.LocalAddr(), me.name, int(time.Since(cl.connectedAt).Seconds()),
			version, me.libName, me.libVersion)
	}
	return b.String()
}

func quitCommand(_ *frontEnd, w *resp.Writer, cl *client, _ [][]byte) {
	w.SimpleString("OK")
	cl.quit = true
}

// staleReadsCommand returns the handler of READONLY (allow is true) or READWRITE. READONLY switches a connection to
// local reads; a Redis Cluster client sends it to read from a replica.
func staleReadsCommand(allow bool) func(*frontEnd, *resp.Writer, *client, [][]byte) {
	return func(_ *frontEnd, w *resp.Writer, cl *client, _ [][]byte) {
		cl.allowStaleReads = allow
		w.SimpleString("OK")
	}
}

func pingCommand(_ *frontEnd, w *resp.Writer, _ *client, args [][]byte) {
	switch len(args) {
	case 1:
		w.SimpleString("PONG")
	case 2:
		w.Bytes(args[1])
	default:
		w.Fail("ERR wrong number of arguments for 'ping' command")
	}
}

func echoCommand(_ *frontEnd, w *resp.Writer, _ *client, args [][]byte) { w.Bytes(args[1]) }

func selectCommand(_ *frontEnd, w *resp.Writer, _ *client, args [][]byte) {
	switch n, err := strconv.Atoi(string(args[1])); {
	case err != nil:
		w.Fail("ERR value is not an integer or out of range")
	case n != 0:
		w.Fail("ERR DB index is out of range")
	default:
		w.SimpleString("OK")
	}
}
