package factcheck

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// requestRules verify what a row or a sentence says about single requests.
var requestRules = slices.Concat(rowRules, sentenceRules)

var rowRules = []rule{
	clause(`\[{time} ?([\w.-]*)\]`, func(s *scope, at figure, node string) bool {
		s.at = at
		s.node = node
		return true
	}),
	clause(`cas {value} to {value} →`, func(s *scope, expect, v value) bool {
		return s.isRowOf("cas") && expect.is(s.op.Expect) && v.is(s.op.Value)
	}),
	clause(`{name} {value} →`, func(s *scope, kind string, v value) bool {
		return s.isRowOf(kind) && v.is(s.op.Value)
	}),
	clause(`{name} →`, (*scope).isRowOf),
	clause(`ok\b`, func(s *scope) bool { return s.op.Outcome == "ok" && (s.op.Kind != "cas" || s.op.Swapped) }),
	clause(`refused\b`, func(s *scope) bool { return s.op.Outcome == "ok" && !s.op.Swapped }),
	clause(`not applied`, func(s *scope) bool { return s.op.Outcome == "fail" }),
	clause(`outcome unknown`, func(s *scope) bool { return s.op.Outcome == "unknown" }),
	clause(`after {time}`, func(s *scope, latency figure) bool { return latency.is(s.op.Return - s.op.Call) }),
	clause(`sent {n} times`, func(s *scope, sends int) bool { return s.op.Resent.Sends == sends }),
	clause(`first: “([^”]*)”`, func(s *scope, reply string) bool { return isShortFor(reply, s.op.Resent.FirstError) }),
	clause(`“([^”]*)”`, func(s *scope, reply string) bool { return isShortFor(reply, s.op.Error) }),

	clause(`(?:still )?out of date`, func(s *scope) bool { return s.writesMissedBy(s.op) != nil }),
	clause(`so that write still exists`, func(s *scope) bool {
		wasMissedBefore := func(read *op) bool { return read.Return < s.op.Return }
		return s.op.returns(s.missedWrite()) && slices.ContainsFunc(s.readsThatMiss(s.missedWrite()), wasMissedBefore)
	}),
	clause(`unlike the reads before and after it`, func(s *scope) bool {
		differs := func(o *op) bool { return o.isRead() && !slices.Equal(o.elements, s.op.elements) }
		others := filter(s.opsOfKey[s.key], differs)
		return others != nil && others[0].Return < s.op.Call && last(others).Return > s.op.Return
	}),
	clause(`lacks((?: \+?[a-z]\d\w*)+)(?: and {n} more)?`, (*scope).lacks),
	clause(`repeats((?: \+?[a-z]\d\w*)+)`, func(s *scope, elements []string) bool {
		return all(elements, s.op.repeats)
	}),
	clause(`The key was overwritten, so no later read shows whether the write came back`, func(s *scope) bool {
		write := s.missedWrite()
		overwrites := func(o *op) bool {
			wasRead := slices.ContainsFunc(s.opsOfKey[s.key], func(read *op) bool { return read.isRead() && read.returns(o) })
			tookEffect := o.isAcknowledged() || (!o.isRead() && wasRead)
			return tookEffect && o.Kind != "append" && o.Call > write.Call
		}
		return slices.ContainsFunc(s.opsOfKey[s.key], overwrites) && s.isLost(write)
	}),
}

var sentenceRules = []rule{
	clause(`(k\d+):`, func(s *scope, key string) bool { return s.key == key }),
	clause(`{name}(?: {value})? acknowledged by {name} at {time}`, (*scope).isAcknowledgement),
	clause(`{name} returned (?:the older )?{value} at {time}`, func(s *scope, node string, v value, at figure) bool {
		return s.isMissingRead(node, v, func(read *op) bool { return at.is(read.Return) })
	}),
	clause(`{name} returned (?:the older )?{value} {time} later`,
		func(s *scope, node string, v value, gap figure) bool {
			write := s.op
			return s.isMissingRead(node, v, func(read *op) bool { return gap.is(read.Return - write.Return) })
		}),
	clause(`to a read sent at {time}`, func(s *scope, at figure) bool { return at.is(s.op.Call) }),

	clause(`{op} and {op} both took effect on the same version, {value}(?: of operation {n})?`, (*scope).shareVersion),
	// The two engines of the checker verify this claim against each other. The operations that follow are verified here.
	clause(`starting from (?:absent|"[^"]*"), no order of these operations explains their results`, nil),
	clause(`and \d+ more$`, nil),
	clause(`{op}(?: (?:of )?{value})?`, func(s *scope, o *op, v value) bool {
		s.op = o
		return v == "" || v.is(o.Value)
	}),
	clause(`(?:lacks )?{value} of {op}`, func(s *scope, v value, o *op) bool {
		read := s.op
		s.op = o
		return v.is(o.Value) && (!read.isRead() || s.misses(read, o))
	}),
	clause(`that write completed after the base value was written and before the read`, func(s *scope) bool {
		return s.isMissed(s.op)
	}),
	clause(`(?:was|had been) acknowledged`, func(s *scope) bool { return s.op.isAcknowledged() }),
	clause(`was returned by a read|had taken effect, as a read shows`, func(s *scope) bool {
		return s.op.done != never
	}),
	clause(`(?:at least {time} )?after {op}(?: of {value})?`, func(s *scope, gap figure, before *op, v value) bool {
		actual := s.op.Call - before.Return
		if before.Outcome != "ok" {
			actual = s.op.Call - before.done
		}
		s.op = before
		return gap.is(actual) && (v == "" || v.is(before.Value))
	}),
	clause(`the older value's write \(op {n}\) had returned at {time}`, func(s *scope, id int, at figure) bool {
		return s.pick(func(o *op) bool { return o.ID == int64(id) && at.is(o.Return) })
	}),
	clause(`op {n} had read the older value and returned at {time}`, func(s *scope, id int, at figure) bool {
		return s.pick(func(o *op) bool { return o.ID == int64(id) && o.isRead() && at.is(o.Return) })
	}),
	clause(`the two writes overlap, so either read may be the stale one`, (*scope).hasOverlappingWrites),
	clause(`so that value was visible before {op}(?: of {value}|, which found {value},)? was called`,
		func(s *scope, o *op, written, found value) bool {
			isEarlier := s.op.Return < o.Call || s.op.done < o.Call
			return isEarlier && (written == "" || written.is(o.Value)) && (found == "" || found.is(o.Result))
		}),
	clause(`the absent key was visible before {op}(?: of {value}|, which found {value},)? was called`,
		func(s *scope, o *op, written, found value) bool {
			return (written == "" || written.is(o.Value)) && (found == "" || found.is(o.Result))
		}),
	clause(`the {n} operations that had deleted the key by then all returned before that operation was called, `+
		`the last, op {n}, at {time}`, (*scope).followsDeletes),
	clause(`only op {n} had deleted the key by then, and it returned at {time}, before that operation was called`,
		func(s *scope, id int, at figure) bool { return s.followsDeletes(1, id, at) }),
	clause(`no operation had deleted the key by then`, func(s *scope) bool { return s.earlierDeletes() == nil }),
	clause(`directly replaced that version, so it cannot reappear`, func(s *scope) bool {
		return s.op.mayHaveWritten() && s.op.Kind != "put"
	}),
	clause(`ran once`, nil), // Each request has a value of its own.
	clause(`where it follows {value}(?: of operation {n})?`, func(s *scope, v value, writerID int) bool {
		read := s.op
		return s.pick(func(o *op) bool { return o.Kind == "append" && read.showsAfter(o, v) }) && s.wrote(writerID, v)
	}),
	clause(`an older value|nothing could have removed it`, func(s *scope) bool {
		return s.writesMissedBy(s.op) != nil
	}),
	clause(`starts with the earlier write {value}`, func(s *scope, v value) bool {
		return v.is(&split(s.op.Result)[0])
	}),
	clause(`no operation (?:wrote|had written by then)`, func(s *scope) bool { return s.isPhantom(s.op) }),
	clause(`swapped although it found {value} and expected {value}`, func(s *scope, found, expect value) bool {
		return s.op.Swapped && found.is(s.op.Result) && expect.is(s.op.Expect) && found != expect
	}),
	clause(`found {value} twice, which was written once, by {op}`, func(s *scope, v value, write *op) bool {
		return v.is(write.Value) && s.op.repeats(write.written())
	}),
	clause(`found {value}, the value of {op}, which was reported as (?:failed|not swapped)`,
		func(s *scope, v value, write *op) bool {
			return v.is(write.Value) && s.op.returns(write) && !write.mayHaveWritten()
		}),
	clause(`(?:(?:had )?found )?{value}`, func(s *scope, v value) bool { return s.op.isRead() && v.is(s.op.Result) }),

	clause(`only brownout's canary keys show this, which the load never overwrites \(workload.canaries\)`,
		func(s *scope) bool {
			isOfLoad := func(o *op) bool { return o.Phase == "" && o.isWrite() }
			return !slices.ContainsFunc(s.opsOfKey[s.key], isOfLoad)
		}),
	clause(`only brownout's extra read of (?:the )?[a-z ]* {name} shows this`, func(s *scope, node string) bool {
		return s.pick(func(o *op) bool { return o.isRead() && o.Phase != "" && o.Node == node })
	}),
	// These depend on how the checker searches, and on the scenario.
	clause(`and \d+ more conflicts on this key|brownout waited \S+ for missing writes to appear`, nil),
}

// pick makes the first matching request of the statement the one that later clauses are about.
func (s *scope) pick(matches func(*op) bool) bool {
	for _, id := range s.ops {
		if o := s.opByID[id]; o != nil && matches(o) {
			s.op = o
			return true
		}
	}
	return false
}

func (s *scope) missedWrite() *op {
	if write := s.opByID[s.missed]; write != nil {
		return write
	}
	return &op{}
}

// isRowOf reports whether the row's node replied to such a request at the row's time.
func (s *scope) isRowOf(kind string) bool {
	return s.pick(func(o *op) bool {
		return o.Kind == kind && o.Node == s.node && s.at.is(o.Return) && (s.key == "" || o.Key == s.key)
	})
}

func (s *scope) isAcknowledgement(kind string, v value, node string, at figure) bool {
	return s.pick(func(o *op) bool {
		return o.isAcknowledged() && o.Kind == kind && v.is(o.Value) && o.Node == node && at.is(o.Return)
	})
}

// isMissingRead reports whether such a read missed the write that was named last.
func (s *scope) isMissingRead(node string, v value, isInTime func(*op) bool) bool {
	write := s.op
	return s.pick(func(o *op) bool { return o.Node == node && v.is(o.Result) && isInTime(o) && s.misses(o, write) })
}

// lacks reports whether a read lacks the named writes and as many others. It may leave out those that are no appends.
func (s *scope) lacks(elements []string, more int) bool {
	missed := filter(s.opsOfKey[s.op.Key], func(o *op) bool {
		isLeftOut := slices.Contains(s.ops, o.ID) && o.isAcknowledged() && o.Return < s.op.Call && !s.op.returns(o)
		return s.misses(s.op, o) || (isLeftOut && slices.Contains(elements, o.written()))
	})
	isNamed := func(o *op) bool { return slices.Contains(elements, o.written()) }
	others := filter(missed, func(o *op) bool { return !isNamed(o) && o.isAcknowledged() })
	appends := filter(others, func(o *op) bool { return o.Kind == "append" })
	unnamed := filter(others, func(o *op) bool { return o.Kind == "append" || slices.Contains(s.ops, o.ID) })

	isCounted := more == 0 || (len(appends) <= more && more <= len(unnamed))
	return len(filter(missed, isNamed)) == len(elements) && isCounted
}

// hasOverlappingWrites reports whether the statement has two writes of which neither was done before the other began.
func (s *scope) hasOverlappingWrites() bool {
	writes := filter(s.opsOfKey[s.key], func(o *op) bool { return o.mayHaveWritten() && slices.Contains(s.ops, o.ID) })
	return slices.ContainsFunc(writes, func(a *op) bool {
		return slices.ContainsFunc(writes, func(b *op) bool { return a != b && a.Call <= b.done && b.Call <= a.done })
	})
}

// earlierDeletes returns the deletes that were sent before the request that was named last.
func (s *scope) earlierDeletes() []*op {
	return filter(s.opsOfKey[s.key], func(o *op) bool {
		return o.mayHaveWritten() && o.Value == nil && o.Call < s.op.Call
	})
}

func (s *scope) followsDeletes(count, lastID int, returned figure) bool {
	deletes := s.earlierDeletes()
	isDone := func(o *op) bool { return o.done < s.op.Call }
	isLast := func(o *op) bool { return o.ID == int64(lastID) && returned.is(o.Return) }
	return len(deletes) == count && all(deletes, isDone) && isLast(last(deletes))
}

func (o *op) repeats(element string) bool {
	return len(filter(o.elements, func(e string) bool { return e == element })) > 1
}

// isPhantom reports whether a read returned something that no request had tried to write.
func (r *rawRun) isPhantom(read *op) bool {
	wasWritten := func(element string) bool {
		return slices.ContainsFunc(r.opsOfKey[read.Key], func(o *op) bool {
			return o.isWrite() && o.Call <= read.Return && o.written() == element
		})
	}

	isEmpty := read.Result != nil && *read.Result == ""
	elements := filter(read.elements, func(element string) bool { return element != "" })
	return read.isRead() && (isEmpty || !all(elements, wasWritten))
}

// shareVersion reports whether two writes each took effect directly on a value, which the request writerID wrote.
func (s *scope) shareVersion(a, b *op, version value, writerID int) bool {
	follows := func(write *op) bool {
		if write.Kind == "cas" {
			return write.mayHaveWritten() && (version.is(write.Expect) || version.is(&s.basesOf(write)[0]))
		}
		return slices.ContainsFunc(s.opsOfKey[write.Key], func(read *op) bool {
			return read.showsAfter(write, version)
		})
	}
	return a != b && follows(a) && follows(b) && s.wrote(writerID, version)
}

// showsAfter reports whether a read has an append directly after a value.
func (o *op) showsAfter(write *op, v value) bool {
	for i, before := range o.elements[:len(o.elements)-1] {
		if o.elements[i+1] == write.written() && (v.is(&before) || (before == "" && v.is(nil))) {
			return true
		}
	}
	return false
}

// wrote reports whether a request wrote a value. The id 0 stands for a clause that names no request.
func (r *rawRun) wrote(id int, v value) bool {
	writer := r.opByID[int64(id)]
	return id == 0 || (writer != nil && v.is(writer.Value))
}

// findOp returns the request that has a name such as "client 3's get (op 23, n2, 1.204000 to 1.206000 s)" or
// "get 23 (n2, 1.2s)". It returns nil if any part of the name is wrong.
func (s *scope) findOp(name string) *op {
	head, times, _ := strings.Cut(strings.TrimSuffix(name, ")"), "(")
	cut := strings.LastIndex(times, ", ")
	head += times[:cut]
	from, to, isLong := strings.Cut(times[cut+len(", "):], " to ")

	for _, id := range s.ops {
		o := s.opByID[id]
		if o == nil {
			continue
		}

		if isLong {
			hasEnd := parseFigure(to).is(o.Return) || (to == "unknown" && o.Outcome == "unknown")
			isNamed := head == fmt.Sprintf("client %d's %s op %d, %s", o.Client, o.Kind, o.ID, o.Node)
			if isNamed && parseFigure(from+"s").is(o.Call) && hasEnd {
				return o
			}
			continue
		}

		// A reader takes a node and a single time as the moment at which this node had the request.
		isThen := func(at int64) bool {
			return parseFigure(from).is(at) && (o.Outcome != "ok" || !s.isDown(o.Node, at))
		}
		isNamed := head == fmt.Sprintf("%s %d %s", o.Kind, o.ID, o.Node) || head == o.Kind+" "+o.Node
		if isNamed && (isThen(o.Call) || isThen(o.Return)) {
			return o
		}
	}
	return nil
}

var (
	foreignRow  = regexp.MustCompile(placeholders.Replace(`^\[{time} {name}\]`))
	identifiers = regexp.MustCompile(`\b(?:T\d+|[hkv]\d+(?:-\d+)?)\b`)
)

// checkForeign checks what needs no knowledge of a workload: that a row has the node and the time of its request, and
// that each key, value, holder and transaction occurs in the history.
func checkForeign(s *scope) bool {
	if row := foreignRow.FindStringSubmatch(s.text); row != nil {
		at := parseFigure(row[1])
		if !s.pick(func(o *op) bool { return o.Node == row[2] && (at.is(o.Call) || at.is(o.Return)) }) {
			return false
		}
	}

	return all(identifiers.FindAllString(s.text, -1), func(word string) bool {
		return slices.ContainsFunc(s.history, func(o *op) bool {
			isInData := strings.Contains(string(o.Data), `"`+word)
			return isInData || word == o.Key || word == o.written() || word == fmt.Sprint("T", o.ID)
		})
	})
}
