package kvserver

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/kvserver/internal/resp"
)

// infoCommand answers INFO.
func infoCommand(f *frontEnd, w *resp.Writer, _ *client, args [][]byte) {
	all := f.infoText()
	if len(args) > 1 && !equalsAnyFold(args[1], "all", "everything", "default") {
		var some strings.Builder
		for _, section := range strings.SplitAfter(all, "\r\n\r\n") {
			name, _, _ := strings.Cut(strings.TrimPrefix(section, "# "), "\r\n")
			for _, want := range args[1:] {
				if strings.EqualFold(name, string(want)) {
					some.WriteString(section)
				}
			}
		}
		all = some.String()
	}
	w.Text(all)
}

// commandCommand answers the Redis command COMMAND. Client libraries use it to find a command's keys, and redis-cli
// uses it for hints.
func commandCommand(f *frontEnd, w *resp.Writer, _ *client, args [][]byte) {
	names := slices.DeleteFunc(sortedKeys(f.table), func(name string) bool { return f.table[name].isTxnControl })
	if len(args) == 1 {
		w.Array(len(names))
		for _, name := range names {
			f.table[name].writeInfo(w)
		}
		return
	}
	sub := args[1]
	rest := args[2:]
	switch {
	case equalsAnyFold(sub, "count") && len(rest) == 0:
		w.Number(int64(len(names)))
	case equalsAnyFold(sub, "list") && len(rest) == 0:
		w.Array(len(names))
		for _, name := range names {
			w.Bulk(name)
		}
	case equalsAnyFold(sub, "info"):
		if len(rest) == 0 {
			commandCommand(f, w, nil, args[:1])
			return
		}
		w.Array(len(rest))
		for _, name := range rest {
			if s := f.table[strings.ToLower(string(name))]; s != nil && !s.isTxnControl {
				s.writeInfo(w)
			} else {
				w.NullArray()
			}
		}
	case equalsAnyFold(sub, "docs"):
		if len(rest) > 0 {
			names = slices.DeleteFunc(names, func(name string) bool {
				return !slices.ContainsFunc(rest, func(want []byte) bool { return equalsAnyFold(want, name) })
			})
		}
		w.Map(len(names))
		for _, name := range names {
			w.Bulk(name)
			f.table[name].writeDocs(w)
		}
	case equalsAnyFold(sub, "getkeys") && len(rest) > 0:
		f.commandGetKeys(w, rest)
	case equalsAnyFold(sub, "count", "list", "getkeys"):
		w.Fail("ERR wrong number of arguments for 'command|" + strings.ToLower(string(sub)) + "' command")
	default:
		w.Fail(fmt.Sprintf("ERR unknown subcommand '%.128s'. Try COMMAND HELP.", sub))
	}
}

// writeInfo writes the command's entry of COMMAND INFO, in the format of Redis 7.
func (s *commandSpec) writeInfo(w *resp.Writer) {
	w.Array(10) // name, arity, flags, first key, last key, step, categories, tips, keys, subcommands
	w.Bulk(s.name)
	w.Number(int64(s.arity))
	first, last, step := s.keyPositions()
	switch {
	case first == 0:
		w.Set(0)
	case s.kind.isRead():
		w.Set(1)
		w.SimpleString("readonly")
	default:
		w.Set(1)
		w.SimpleString("write")
	}
	w.Number(first)
	w.Number(last)
	w.Number(step)
	for range 4 {
		w.Set(0)
	}
}

// writeDocs writes the command's entry of COMMAND DOCS.
func (s *commandSpec) writeDocs(w *resp.Writer) {
	w.Map(4)
	for _, word := range []string{"summary", s.summary, "since", "1.0.0", "group", s.group, "arguments"} {
		w.Bulk(word)
	}
	if s.usage == "" {
		w.Array(0)
		return
	}
	w.Array(1)
	w.Map(2)
	for _, word := range []string{"name", s.usage, "type", "string"} {
		w.Bulk(word)
	}
}

// commandGetKeys answers COMMAND GETKEYS.
func (f *frontEnd) commandGetKeys(w *resp.Writer, words [][]byte) {
	s := f.table.parse(words)
	var keys [][]byte
	switch {
	case s.errReply != "" || s.spec == httpRequestSpec:
		w.Fail("ERR Invalid command specified")
		return
	case s.op.kind != 0:
		s.op.forEachKey(func(key []byte) { keys = append(keys, key) })
	}
	if len(keys) == 0 {
		w.Fail("ERR The command has no key arguments")
		return
	}
	w.Array(len(keys))
	for _, key := range keys {
		w.Bytes(key)
	}
}

// keyPositions returns the positions of the keys among a command's arguments, as Redis Cluster clients expect them.
func (s *commandSpec) keyPositions() (first, last, step int64) {
	switch {
	case s.local != nil || s.kind == opDBSize:
		return 0, 0, 0
	case s.kind == opMSet:
		return 1, -1, 2
	case s.kind != 0 && s.arity < 0:
		return 1, -1, 1
	}
	return 1, 1, 1
}

// configCommand answers CONFIG GET for the settings that tools such as redis-benchmark request when they start.
func configCommand(f *frontEnd, w *resp.Writer, _ *client, args [][]byte) {
	if !equalsAnyFold(args[1], "get") || len(args) < 3 {
		w.Fail("ERR only CONFIG GET is supported")
		return
	}
	known := map[string]string{
		"save": "", "appendonly": "yes", "appendfsync": "always", "databases": "1",
		"maxclients": strconv.Itoa(f.cfg.MaxClients), "dir": f.cfg.Dir, "timeout": "0",
	}
	if f.cfg.Log == "memory" {
		known["appendonly"] = "no"
		known["appendfsync"] = "no"
	}
	var pairs []string
	for _, name := range sortedKeys(known) {
		for _, want := range args[2:] {
			if w := strings.ToLower(string(want)); w == name || w == "*" {
				pairs = append(pairs, name, known[name])
				break
			}
		}
	}
	w.Map(len(pairs) / 2)
	for _, s := range pairs {
		w.Bulk(s)
	}
}
