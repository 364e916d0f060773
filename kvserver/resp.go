package kvserver

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"brownout/kvserver/internal/resp"
)

// A parsedCommand is one command of a pipeline.
type parsedCommand struct {
	spec     *commandSpec
	args     [][]byte
	op       op
	errReply string // the error reply if the command is rejected without being executed; otherwise ""
	opIndex  int    // index of op in the call that carries it
	shard    int    // the shard of the command's keys; 0 if it has no keys
	bytes    int    // total size of args
}

// A commandSpec describes one command of the protocol.
type commandSpec struct {
	name      string
	arity     int // number of arguments including the name, as in Redis; -n means at least n
	kind      opKind
	runsAlone bool // the command runs alone, after all earlier commands have been answered
	parse     func(t commandTable, args [][]byte) (op, string)
	// local handles a command that this node answers by itself, without Raft. It is nil for other commands.
	local func(f *frontEnd, w *resp.Writer, cl *client, args [][]byte)
	// writeReply, if not nil, writes a successful result instead of the default reply format.
	writeReply   func(w *resp.Writer, r *result)
	isTxnControl bool // the command begins or ends a transaction

	group, usage, summary string // documentation for COMMAND DOCS and README.md
}

// A commandTable holds the protocol's commands by lower-case name.
type commandTable map[string]*commandSpec

// parse parses one command and records its size. args[0] is the command's name.
func (t commandTable) parse(args [][]byte) parsedCommand {
	s := t.resolve(args)
	for _, a := range args {
		s.bytes += len(a)
	}
	return s
}

// resolve looks up a command and validates its arguments.
func (t commandTable) resolve(args [][]byte) parsedCommand {
	if len(args) == 0 {
		return parsedCommand{errReply: "ERR unknown command ''"}
	}
	var low [16]byte
	sp := t[string(appendLower(low[:0], args[0]))]
	if sp == nil {
		if isHTTP(args) {
			return parsedCommand{spec: httpRequestSpec, args: args}
		}
		return parsedCommand{errReply: unknownCommandReply(args)}
	}
	if n := len(args); (sp.arity >= 0 && n != sp.arity) || n < -sp.arity {
		if isHTTP(args) {
			return parsedCommand{spec: httpRequestSpec, args: args}
		}
		return parsedCommand{errReply: "ERR wrong number of arguments for '" + sp.name + "' command"}
	}
	if sp.local != nil || sp.isTxnControl {
		return parsedCommand{spec: sp, args: args}
	}
	o := op{kind: sp.kind, args: args[1:]}
	if sp.parse != nil {
		var bad string
		o, bad = sp.parse(t, args)
		if bad != "" {
			return parsedCommand{errReply: bad}
		}
	}
	if !o.kind.acceptsArgCount(len(o.args)) {
		return parsedCommand{errReply: "ERR wrong number of arguments for '" + sp.name + "' command"}
	}
	return parsedCommand{spec: sp, op: o, errReply: sizeLimitError(&o)}
}

// appendLower appends s in lower case to dst. It returns nil if s exceeds dst's capacity, since no command has such a
// long name.
func appendLower(dst, s []byte) []byte {
	if len(s) > cap(dst) {
		return nil
	}
	for _, c := range s {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}

// sizeLimitError returns an error reply if a key, value or session id of o is too long, and otherwise "". Every replica
// has the same limits.
func sizeLimitError(o *op) string {
	for i, a := range o.args {
		isValue := i > 0 && (o.kind <= opSetXX || o.kind == opAppend || o.kind == opCAS ||
			(o.kind == opMSet && i%2 == 1))
		switch {
		case !isValue && len(a) > maxKeyBytes:
			return fmt.Sprintf("ERR key exceeds maximum allowed size (%d bytes)", maxKeyBytes)
		case isValue && len(a) > maxValueBytes:
			return fmt.Sprintf("ERR string exceeds maximum allowed size (%d bytes)", maxValueBytes)
		}
	}
	if len(o.session) > maxSessionIDBytes || (o.kind == opSession && len(o.args[0]) > maxSessionIDBytes) {
		return fmt.Sprintf("ERR session id exceeds maximum allowed size (%d bytes)", maxSessionIDBytes)
	}
	return ""
}

// unknownCommandReply returns the error text that Redis uses (server.c commandCheckExistence), by which libraries
// detect that a server lacks a command. It appends kvserver's hint, if there is one.
func unknownCommandReply(args [][]byte) string {
	var b bytes.Buffer
	fmt.Fprintf(&b, "ERR unknown command '%.128s', with args beginning with: ", args[0])
	for _, a := range args[1:] {
		if b.Len() > 256 {
			break
		}
		fmt.Fprintf(&b, "'%.128s' ", a)
	}
	var low [16]byte
	if why := unsupportedHints()[string(appendLower(low[:0], args[0]))]; why != "" {
		fmt.Fprintf(&b, "(%s)", why)
	}
	return b.String()
}

func parseSet(_ commandTable, args [][]byte) (op, string) {
	o := op{kind: opSet, args: args[1:3]}
	for _, a := range args[3:] {
		switch {
		case equalsAnyFold(a, "nx") && o.kind != opSetXX:
			o.kind = opSetNX
		case equalsAnyFold(a, "xx") && o.kind != opSetNX:
			o.kind = opSetXX
		case equalsAnyFold(a, "keepttl"): // accepted and ignored, since keys have no TTL
		case equalsAnyFold(a, "ex", "px", "exat", "pxat"):
			return op{}, "ERR " + strings.ToUpper(string(a)) + " is not supported: values do not expire"
		case equalsAnyFold(a, "get"):
			return op{}, "ERR SET with GET is not supported: GET the value, then CAS"
		default:
			return op{}, "ERR syntax error"
		}
	}
	return o, ""
}

// parseOnce parses the command ONCE, whose arguments are a session id, a sequence number and a write command.
func parseOnce(t commandTable, args [][]byte) (op, string) {
	seq, err := strconv.ParseUint(string(args[2]), 10, 63)
	if err != nil || seq == 0 {
		return op{}, "ERR sequence number is not a positive integer"
	}
	in := t.resolve(args[3:])
	switch {
	case in.errReply != "":
		return op{}, in.errReply
	case in.op.kind == 0 || in.op.kind.isRead() || in.op.kind == opSession || in.op.session != nil:
		return op{}, "ERR ONCE is for writes"
	}
	in.op.session = args[1]
	in.op.seq = seq
	return in.op, ""
}
