package factcheck

import (
	"cmp"
	"slices"
	"strings"
)

// nameRules verify the name of a violation against all requests of its key.
var nameRules = []rule{
	clause(`on (k\d+)`, func(s *scope, key string) bool { return s.key == key }),
	clause(`not linearizable`, nil), // The violation that follows is the proof.

	clause(`lost or stale write|missing append`, func(s *scope) bool { return s.hasWrite(s.isMissed) }),
	clause(`non-monotonic read`, func(s *scope) bool { return s.hasWrite(s.isMissed) || s.hasDisagreeingReads() }),
	clause(`lost (?:acknowledged write|append)`, func(s *scope) bool {
		return s.hasWrite(func(o *op) bool { return o.isAcknowledged() && s.isProvenLost(o) })
	}),
	clause(`stale read`, func(s *scope) bool {
		isStale := func(o *op) bool { return s.isMissed(o) && (!s.isGoneAtEnd(o) || s.servesOldCopies()) }
		return s.hasWrite(isStale) || s.hasDisagreeingReads()
	}),
	clause(`diverged replica`, func(s *scope) bool {
		return s.replicasDiffer() && s.hasWrite(func(write *op) bool {
			staysApart := func(read *op) bool { return s.lacksAtEnd(read.Node, write) || s.isOdd(read.Node) }
			return slices.ContainsFunc(s.readsThatMiss(write), staysApart)
		})
	}),
	clause(`resurrected value`, func(s *scope) bool {
		return s.hasWrite(func(o *op) bool { return o.Kind == "delete" && s.isMissed(o) })
	}),
	clause(`lost update|diverging appends`, func(s *scope) bool { return s.pick(s.buildsOnReplacedValue) }),
	clause(`append in two places`, func(s *scope) bool {
		return s.pick(func(o *op) bool { return len(slices.Compact(s.basesOf(o))) > 1 })
	}),
	clause(`phantom value`, func(s *scope) bool { return s.pick(s.isPhantom) }),
	clause(`double apply`, func(s *scope) bool {
		return s.pick(func(o *op) bool { return slices.ContainsFunc(o.elements, o.repeats) })
	}),
	clause(`aborted write observed`, func(s *scope) bool {
		return s.hasWrite(func(write *op) bool {
			return !write.mayHaveWritten() && s.pick(func(read *op) bool { return read.returns(write) })
		})
	}),
	clause(`cas ignored its expectation`, func(s *scope) bool {
		return s.pick(func(o *op) bool { return o.Swapped && !isSame(o.Expect, o.Result) })
	}),
	clause(`split brain`, func(s *scope) bool { return s.pick(func(o *op) bool { return s.hasRival(o.Node) }) }),
}

// holderRules verify the evidence for a name: what the replicas returned after a read had missed the write.
var holderRules = []rule{
	clause(`Replicas:`, nil),
	clause(`{name} was stale: it later returned that write or a newer one`, func(s *scope, node string) bool {
		return s.returnsAfterMiss(node, node)
	}),
	clause(`{name} was stale: {name} later returned that write or a newer one`, (*scope).returnsAfterMiss),
	clause(`{name} diverged: it still lacks the write, but {name} returned that write or a newer one`,
		func(s *scope, odd, holder string) bool {
			return s.lacksAtEnd(odd, s.missedWrite()) && s.returnsAfterMiss(odd, holder) && s.replicasDiffer()
		}),
	clause(`{name} diverged: its state differs from that of other replicas at the same position`, (*scope).isOdd),
	clause(`{name} still acknowledged writes as a leader while its successor did so too`, (*scope).hasRival),
	clause(`no replica returned the write afterwards \(answers came from {names}\)`,
		func(s *scope, nodes []string) bool {
			write := s.missedWrite()
			return s.isLost(write) && all(nodes, func(node string) bool { return s.lacksAtEnd(node, write) })
		}),
	clause(`replicas differ: {name} lacks an acknowledged write of {name}, which {name} returns`,
		func(s *scope, odd, key, holder string) bool {
			return slices.ContainsFunc(s.writesMissedBy(s.lastRead(odd, key)), s.lastRead(holder, key).returns)
		}),
}

// hasDisagreeingReads reports whether the statement blames no single read, and has two that each returned one write
// and not the other, although the other was done when the read began.
func (s *scope) hasDisagreeingReads() bool {
	ops := filter(s.opsOfKey[s.key], func(o *op) bool { return slices.Contains(s.ops, o.ID) })
	isReadAfter := func(write, other *op) bool {
		return slices.ContainsFunc(ops, func(read *op) bool {
			return read.returns(write) && !read.returns(other) && other.done < read.Call
		})
	}

	writes := filter(ops, (*op).mayHaveWritten)
	return s.missed == 0 && slices.ContainsFunc(writes, func(a *op) bool {
		return slices.ContainsFunc(writes, func(b *op) bool { return isReadAfter(a, b) && isReadAfter(b, a) })
	})
}

// lastRead returns a node's last answer for a key, or an empty request.
func (r *rawRun) lastRead(node, key string) *op {
	return cmp.Or(last(filter(r.opsOfKey[key], func(o *op) bool { return o.isRead() && o.Node == node })), &op{})
}

func (r *rawRun) lacksAtEnd(node string, write *op) bool {
	return r.misses(r.lastRead(node, write.Key), write)
}

// returnsAfterMiss reports whether one node missed the write, and the holder returned it or a newer one after that.
func (s *scope) returnsAfterMiss(node, holder string) bool {
	write := s.missedWrite()
	misses := filter(s.readsThatMiss(write), func(o *op) bool { return o.Node == node })
	sameOrNewer := filter(s.opsOfKey[write.Key], func(o *op) bool {
		return o == write || (o.mayHaveWritten() && o.Call > write.done)
	})

	return misses != nil && slices.ContainsFunc(s.opsOfKey[write.Key], func(o *op) bool {
		return o.Node == holder && o.Call > misses[0].Call && slices.ContainsFunc(sameOrNewer, o.returns)
	})
}

// isHeldByOnlySome reports whether the last answer of a node misses a write that is not lost.
func (r *rawRun) isHeldByOnlySome(write *op) bool {
	lacksIt := func(node string) bool { return r.lacksAtEnd(node, write) }
	return slices.ContainsFunc(r.nodes(), lacksIt) && !r.isLost(write)
}

// hasWrite reports whether the write that the statement is about matches, or else any write among its requests.
func (s *scope) hasWrite(matches func(*op) bool) bool {
	if s.missed != 0 {
		return matches(s.missedWrite())
	}
	return s.pick(func(o *op) bool { return o.isWrite() && matches(o) })
}

func isSame(a, b *string) bool { return a == b || (a != nil && b != nil && *a == *b) }

// buildsOnReplacedValue reports whether a write took effect on a value that another write had replaced or also used.
func (r *rawRun) buildsOnReplacedValue(write *op) bool {
	if !write.mayHaveWritten() {
		return false
	}

	bases := r.basesOf(write)
	sharesBase := func(o *op) bool {
		isShared := func(base string) bool { return slices.Contains(bases, base) }
		return o != write && o.done != never && slices.ContainsFunc(r.basesOf(o), isShared)
	}
	return r.writesMissedBy(write) != nil || slices.ContainsFunc(r.opsOfKey[write.Key], sharesBase)
}

// basesOf returns the elements that a cas or an append was seen to follow directly.
func (r *rawRun) basesOf(write *op) (bases []string) {
	if write.Kind == "cas" && write.mayHaveWritten() {
		return []string{last(split(write.Expect))}
	}

	for _, read := range r.opsOfKey[write.Key] {
		if i := slices.Index(read.elements, write.written()); i > 0 {
			bases = append(bases, read.elements[i-1])
		}
	}
	return bases
}

// hasRival reports whether another leader acknowledged a write between two writes of one leadership of a node.
func (s *scope) hasRival(node string) bool {
	type leadership struct {
		node  string
		since int64
	}
	var order []leadership
	for _, o := range filter(s.history, (*op).isAcknowledged) {
		if since, leads := s.claimsSince(o.Node, o.Return); leads {
			order = append(order, leadership{o.Node, since})
		}
	}

	order = slices.Compact(order)
	for i, l := range order {
		if l.node == node && slices.Contains(order[:i], l) {
			return true
		}
	}
	return false
}

// lossRules verify the counts of lost writes.
var lossRules = []rule{
	clause(`{n} of {n} acknowledged writes? (?:are )?`+lossWords,
		func(s *scope, missing, acknowledged int, name string, atLeast int) bool {
			return s.areMissing(missing, name, atLeast) && acknowledged == s.countAcknowledged()
		}),
	clause(`(?:In all, )?{n} (?:acknowledged writes|writes were) `+lossWords, (*scope).areMissing),
	clause(`on {n} keys?`, func(s *scope, numKeys int) bool {
		keys := map[string]bool{}
		for _, o := range s.lostWrites() {
			keys[o.Key] = true
		}
		return len(keys) == numKeys
	}),
	clause(`{name} acknowledged {n} from {time} to {time}`, (*scope).isLostGroup),
	clause(`(all|\d+) acknowledged by {name} (?:from {time} to|at) {time}`,
		func(s *scope, count int, node string, from, to figure) bool {
			if strings.HasPrefix(s.text, "all") {
				count = len(s.lost)
			}
			if from == parseFigure("") {
				from = to
			}
			return s.isLostGroup(node, count, from, to)
		}),
	clause(`{n} others?\b`, func(s *scope, count int) bool {
		return count == len(filter(s.lostWrites(), func(o *op) bool { return !o.isAcknowledged() }))
	}),
}

const lossWords = `(lost or stale|lost)(?: \(at least {n} lost\))?`

func (s *scope) lostWrites() (writes []*op) {
	for _, id := range s.lost {
		if o := s.opByID[id]; o != nil {
			writes = append(writes, o)
		}
	}
	return writes
}

// areMissing reports whether so many writes were missed, and deserve the name. No write that is gone may be left out.
func (s *scope) areMissing(count int, name string, numLost int) bool {
	if name == "lost" {
		numLost = count
	}

	listed := s.lostWrites()
	isLeftOut := func(o *op) bool { return o.isAcknowledged() && !slices.Contains(s.lost, o.ID) && s.isGoneAtEnd(o) }
	isComplete := len(listed) == count && !slices.ContainsFunc(s.history, isLeftOut)
	return isComplete && all(listed, s.isMissed) && len(filter(listed, s.isLost)) >= numLost
}

// countAcknowledged counts the writes that were acknowledged, or that a read returned before they were lost.
func (s *scope) countAcknowledged() int {
	return len(filter(s.history, func(o *op) bool {
		return (o.isAcknowledged() && o.Phase != "unchecked") || slices.Contains(s.lost, o.ID)
	}))
}

func (s *scope) isLostGroup(node string, count int, from, to figure) bool {
	group := filter(s.history, func(o *op) bool {
		return o.Node == node && o.isAcknowledged() && slices.Contains(s.lost, o.ID)
	})
	return len(group) == count && count > 0 && from.is(group[0].Return) && to.is(last(group).Return)
}
