package factcheck

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"
)

// failureRules verify crashes, outages, the states of replicas, and quoted log lines.
var failureRules = []rule{
	clause(`node ended`, func(s *scope) bool { return s.hasEvent("node.exited", isUnexpected) }),
	clause(`exited unexpectedly: ([^;]*)`, (*scope).hasCrashed),
	clause(`{name} exited unexpectedly at {time}: ([^;]*)`, func(s *scope, node string, at figure, cause string) bool {
		s.node = node
		s.at = at
		return s.hasCrashed(cause)
	}),
	clause(`its log is in nodes/{name}/`, func(s *scope, node string) bool { return node == s.node }),

	clause(`not recovered`, func(s *scope) bool { return s.storeFailure().Type != "" }),
	clause(`the store did not recover within {time} after {name} {name} was healed`,
		func(s *scope, waited figure, id, kind string) bool {
			wait := s.storeFailure().Data
			return slices.ContainsFunc(s.faults(), func(f fault) bool {
				return f.ID == id && f.Kind == kind && waited.is(wait.End-min(f.End, wait.Start))
			})
		}),
	clause(`(?:{name} )?((?:`+failedStates+`)[^;]*?)(?: \(also failed: ([^)]*)\))?(?:;|$)`, (*scope).hasFailed),
	clause(`{names} and {name} (?:both|all) claim to be the leader(?:, since {time})?`,
		func(s *scope, nodes []string, lastNode string, since figure) bool {
			failure := s.storeFailure()
			claims := func(node string) bool { return s.loggedRole(node, failure.At) != "follower" }
			return all(append(nodes, lastNode), claims) && since.is(failure.Data.RivalsSince) && failure.Type != ""
		}),
	clause(`no error found in {file}`, func(s *scope, file string) bool {
		return strings.HasPrefix(file, "nodes/"+s.node+"/") && !slices.ContainsFunc(s.log(file), fatalLine.MatchString)
	}),
	clause(`first error in {file}: (.*?)(?:; the power loss|; (?:only|this [a-z ]*) names: synced|$).*`,
		func(s *scope, file, text string) bool {
			return slices.ContainsFunc(s.log(file), func(line string) bool { return quotes(text, line) })
		}),

	clause(`hang\b`, nil), // The period that follows is the proof.
	clause(`no (write|read) is \w+ for {time}, of {n} attempted`,
		func(s *scope, kind string, length figure, sent int) bool {
			return s.isStall(kind, length, s.at, sent)
		}),
	clause(`no (write|read) was \w+ for {time} starting at {time} \({n} attempted\)`, (*scope).isStall),
	clause(`with no fault active and a quorum up`, func(s *scope) bool {
		isActive := func(f fault) bool { return f.Start < s.at.min && s.at.max < f.End }
		down := filter(s.nodes(), func(node string) bool { return s.isDown(node, s.at.max) })
		return !slices.ContainsFunc(s.faults(), isActive) && 2*len(down) < len(s.nodes())
	}),
	clause(`the baseline already did not keep up with the load[^;]*`, nil), // The metrics have tests of their own.

	clause(`replicas differ on {n} of {n} keys?, {time} after they had caught up: `+
		`([^;]*(?:; the odd node is [\w-]+)?)`, (*scope).differOnKeys),
	clause(`replicas differ: {name} and {name} both applied the log(?: of shard \d+)? up to {n}, `+
		`but their states differ \(sha256 (\w+)… and (\w+)…\)`,
		func(s *scope, a, b string, position int, digestA, digestB string) bool {
			return digestA != digestB && s.hasState(a, position, digestA) && s.hasState(b, position, digestB)
		}),
	clause(`replicas differ`, func(s *scope) bool {
		return s.replicasDiffer() || slices.ContainsFunc(filter(s.history, (*op).isAcknowledged), s.isHeldByOnlySome)
	}),
	clause(`the odd node is {name}`, (*scope).isOdd),
	clause(`has another state than {names} at position {n}`, func(s *scope, others []string, position int) bool {
		return s.at.is(last(s.eventsOf("replica.state")).At) && s.hasEvent("replica.state", func(e event) bool {
			return e.Node == s.node && e.Data.Applied == position && isSameSet(others, s.differFrom(e))
		})
	}),
	clause(`reports position {n}, (?:like its leader|{n} behind)`, (*scope).reportsPosition),

	clause(`\[(≈?){time} {name} {file}:{n}\] {text}`, (*scope).isLogLine),
	clause(`read {file} from line {n}`, func(s *scope, file string, line int) bool { return line <= len(s.log(file)) }),
}

const failedStates = `serves no|is not ready|has not caught up|does not follow|claims to be the leader`

var fatalLine = regexp.MustCompile(`^panic: |^fatal error: |\[FATAL\]`)

func isUnexpected(exit event) bool { return !exit.Data.Expected }

// hasCrashed checks a cause such as "exit code 2: panic: index out of range".
func (s *scope) hasCrashed(cause string) bool {
	status, logged, _ := strings.Cut(cause, ": ")
	return s.isExit(s.node, s.at, status) && s.hasLogged(s.node, logged)
}

func (r *rawRun) storeFailure() event { return last(r.eventsOf("store.failed")) }

// hasFailed checks the state in which brownout gave up on a node. A row has no node in its text, but a time.
func (s *scope) hasFailed(node, state, others string) bool {
	failure := s.storeFailure()
	if node == "" && !s.at.is(failure.At) {
		return false
	}
	s.node = cmp.Or(node, s.node)

	stateOf := map[string]string{}
	for _, n := range failure.Data.Nodes {
		stateOf[n.Node] = n.State
	}
	isListed := func(word string) bool { return word == "and" || stateOf[strings.Trim(word, ",")] != "" }
	return stateOf[s.node] == state && all(strings.Fields(others), isListed)
}

// isStall reports whether so many of the load's reads or writes were attempted in a period, and none succeeded in it.
func (s *scope) isStall(kind string, length, start figure, sent int) bool {
	end := start.plus(length)
	s.at = figure{end.min - 1, end.min}

	requests := filter(slices.Concat(s.history, s.unsent), func(o *op) bool {
		return o.Phase == "" && o.Return > o.Call && (o.Kind == "get") == (kind == "read")
	})
	succeeds := func(o *op) bool { return o.Outcome == "ok" && start.max < o.Return && o.Return < end.min }
	surelySent := filter(requests, func(o *op) bool { return start.max < o.Call && o.Call < end.min })
	maybeSent := filter(requests, func(o *op) bool { return start.min <= o.Call && o.Due <= end.max })
	return !slices.ContainsFunc(requests, succeeds) && len(surelySent) <= sent && sent <= len(maybeSent)
}

func (s *scope) differOnKeys(differing, compared int, waited figure, example string) bool {
	return s.hasEvent("replicas.read", func(e event) bool {
		most := 0
		for _, replica := range e.Data.Replicas {
			most = max(most, replica.ComparedKeys)
		}

		isThen := s.at == figure{} || s.at.is(e.At)
		isCounted := e.Data.DifferingKeys == differing && most == compared
		return isThen && isCounted && waited.is(e.Data.Waited) && e.Data.Example == example
	})
}

// replicasDiffer reports whether replicas at one position disagreed after the load.
func (r *rawRun) replicasDiffer() bool {
	onKeys := r.hasEvent("replicas.read", func(e event) bool { return e.Data.DifferingKeys > 0 })
	return onKeys || r.hasEvent("replica.state", func(e event) bool { return r.differFrom(e) != nil })
}

// isOdd reports whether a replica's digest differs from those of most others at its position.
func (r *rawRun) isOdd(node string) bool {
	return r.hasEvent("replica.state", func(e event) bool {
		return e.Node == node && 2*len(r.differFrom(e)) >= len(r.nodes())
	})
}

func (r *rawRun) hasState(node string, position int, digest string) bool {
	return r.hasEvent("replica.state", func(e event) bool {
		return e.Node == node && e.Data.Applied == position && strings.HasPrefix(e.Data.SHA256, digest)
	})
}

// differFrom returns the replicas that had another digest at the same position.
func (r *rawRun) differFrom(state event) (nodes []string) {
	for _, e := range r.eventsOf("replica.state") {
		isComparable := e.Data.Shard == state.Data.Shard && e.Data.Applied == state.Data.Applied
		if isComparable && e.Data.SHA256 != state.Data.SHA256 {
			nodes = append(nodes, e.Node)
		}
	}
	return nodes
}

func (s *scope) reportsPosition(position, lag int) bool {
	type sample struct {
		At           int64 `json:"t_ns"`
		Node, Source string
		Values       struct{ Position, Lag float64 }
	}

	samples, _ := readLines[sample](s.fsys, "telemetry.jsonl")
	return slices.ContainsFunc(samples, func(x sample) bool {
		isThen := x.Source == "replication" && x.Node == s.node && s.at.is(x.At)
		return isThen && x.Values.Position == float64(position) && x.Values.Lag == float64(lag)
	})
}

// isLogLine reports whether a node's log has a text on that line, and wrote it at that time.
func (s *scope) isLogLine(rough string, at figure, node, file string, number int, text string) bool {
	lines := s.log(file)
	exists := strings.HasPrefix(file, "nodes/"+node+"/") && 1 <= number && number <= len(lines)
	if !exists || !quotes(text, lines[number-1]) {
		return false
	}

	if logged, isDated := s.timeOfLine(lines[number-1]); isDated && rough == "" {
		return figure{at.min - millisecond, at.max + millisecond}.is(logged)
	}

	const rounding = 50 * millisecond
	from, to := s.arrivalOf(node, file, len(strings.Join(lines[:number], "")))
	return from-rounding <= at.max && at.min <= to+rounding
}

// arrivalOf returns the period in which a log file grew to a size.
func (r *rawRun) arrivalOf(node, file string, size int) (from, to int64) {
	type mark struct {
		Start int64 `json:"start_ns"`
		End   int64 `json:"end_ns"`
		Node  string
		Sizes [2]int // of stderr.log and stdout.log
	}

	marks, _ := readLines[mark](r.fsys, "log-marks.jsonl")
	for _, m := range marks {
		if m.Node == node && size <= m.Sizes[strings.Count(file, "stdout")] {
			return m.Start, m.End
		}
	}
	return last(marks).End, last(r.events).At
}

var timestamp = regexp.MustCompile(`\d\d:\d\d:\d\d\.\d{3,}`)

// timeOfLine returns the time in the run that a line's timestamp gives. It is unknown if a fault changed a clock.
func (r *rawRun) timeOfLine(line string) (at int64, isDated bool) {
	logged, err := time.Parse(time.TimeOnly, timestamp.FindString(line))
	zero, _ := time.Parse(time.TimeOnly, timestamp.FindString(last(r.eventsOf("load.started")).Data.ZeroTime))
	hasClockFault := r.hasEvent("fault.fired", func(e event) bool { return strings.HasPrefix(e.Kind, "clock.") })

	// The line may be of another day or time zone.
	offset := logged.Sub(zero)
	return int64(offset - offset.Round(30*time.Minute)), err == nil && !hasClockFault
}

func (r *rawRun) hasLogged(node, text string) bool {
	lines := slices.Concat(r.log("nodes/"+node+"/stderr.log"), r.log("nodes/"+node+"/stdout.log"))
	return text == "" || slices.ContainsFunc(lines, func(line string) bool { return quotes(text, line) })
}

var word = regexp.MustCompile(`\w+`)

// quotes reports whether a line has the words of a text in the same order. The text's last word may be cut off.
func quotes(text, line string) bool {
	wanted := word.FindAllString(text, -1)
	if strings.HasSuffix(text, "…") || strings.HasSuffix(text, "...") {
		wanted = wanted[:max(len(wanted)-1, 0)]
	}

	for _, w := range word.FindAllString(line, -1) {
		if len(wanted) > 0 && w == wanted[0] {
			wanted = wanted[1:]
		}
	}
	return len(wanted) == 0
}
