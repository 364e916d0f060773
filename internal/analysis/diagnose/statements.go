package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"brownout/internal/run"
)

// statementPollsPerSecond is about how often the statements of PostgreSQL's backends are sampled.
const statementPollsPerSecond = 19

// A statementKey identifies one series that is made from the SQL statements in a node's stack samples.
type statementKey struct {
	node    string
	measure statementMeasure
	text    string
	state   run.StatementState
}

// A statementMeasure says which time a series holds. Each value is in ns.
type statementMeasure int

const (
	sampledTime        statementMeasure = iota // the length of each sample
	skippedTime                                // the length of each sample for which the user did not ask for statements
	timeInState                                // the backends' time in one statement and state
	timeNotOnLock                              // the backends' time in one statement, except for lock waits
	timeDuringLockWait                         // the time for which one statement ran while another waited for a lock
)

// addStatements adds the SQL statements of a stack sample to their series.
func (o *Observations) addStatements(s run.StackSample) {
	times := map[statementKey]int64{{node: s.Node, measure: sampledTime}: s.IntervalNS}
	if s.StatementsSkipped {
		times[statementKey{node: s.Node, measure: skippedTime}] = s.IntervalNS
	}
	for _, st := range s.Statements {
		times[statementKey{s.Node, timeInState, st.Text, st.State}] += st.NS
		if st.State != run.StatementOnLock {
			times[statementKey{node: s.Node, measure: timeNotOnLock, text: st.Text}] += st.NS
			times[statementKey{node: s.Node, measure: timeDuringLockWait, text: st.Text}] += st.DuringLockWaitNS
		}
	}
	addSample(&o.statements, s, times, 1)
}

// statementLoads holds the mean of each series of statements in one period.
type statementLoads map[statementKey]statementLoad

// A statementLoad is a time per second, that is, a mean number of backends, in a period and in its baselines.
type statementLoad struct {
	now, before float64
	hasBaseline bool
	polls       float64 // about how many polls the period has
}

// hasRisen reports whether the load has at least doubled, and by more than sampling noise.
func (l statementLoad) hasRisen() bool {
	return increase{l.before, l.now}.isSignificant(l.polls)
}

// measureStatements returns the loads of the statements that were sampled in a period.
func (o *Observations) measureStatements(period run.Span, baselines []run.Span) statementLoads {
	loads := statementLoads{}
	for key, times := range o.statements {
		sampled := o.statements[statementKey{node: key.node, measure: sampledTime}]
		periodNS, baselineNS := sumDuring(sampled, period), sumDuring(sampled, baselines...)
		if ns := sumDuring(times, period); ns > 0 {
			loads[key] = statementLoad{
				now: ns / periodNS, before: safeDiv(sumDuring(times, baselines...), baselineNS),
				hasBaseline: baselineNS > 0, polls: periodNS / 1e9 * statementPollsPerSecond,
			}
		}
	}
	return loads
}

// statementStates lists the culprits that a statement can explain, each with the state of the statement's backends.
var statementStates = map[string]struct {
	state  run.StatementState
	phrase string
}{
	run.CulpritCPU:     {run.StatementOnCPU, "on a CPU or runnable"},
	run.CulpritLocks:   {run.StatementOnLock, "waiting for a lock"},
	run.CulpritDisk:    {run.StatementOnDisk, "waiting for the disk"},
	run.CulpritBlocked: {run.StatementOther, "asleep"},
}

// statementsHint is the entry of missing data for a suspect that runs PostgreSQL, if no statements were sampled.
const statementsHint = "the SQL statement that is slow. Add --statements to sample PostgreSQL's statements, " +
	"without their literals"

// addEvidence adds to each suspect the statement that spends the most time in the suspect's state. It returns missing,
// with a hint added once if the user could have asked for the statements of a suspect.
func (loads statementLoads) addEvidence(suspects []run.Suspect, missing []string) []string {
	for i := range suspects {
		s := &suspects[i]
		wanted, ok := statementStates[s.Culprit]
		if !ok {
			continue
		}
		_, skipped := loads[statementKey{node: s.Node, measure: skippedTime}]
		if skipped && !slices.Contains(missing, statementsHint) {
			missing = append(missing, statementsHint)
		}
		key, ok := loads.largestIncrease(func(k statementKey) bool {
			return k.node == s.Node && k.measure == timeInState && k.state == wanted.state && loads[k].hasRisen()
		})
		if !ok {
			continue
		}
		load := loads[key]
		signal := run.Signal{
			Name: fmt.Sprintf("backends %s in `%s`", wanted.phrase, key.text), Node: s.Node, Unit: "count",
			Before: load.before, Now: load.now, Why: "the statement with the most time in this state",
		}
		evidence := fmt.Sprintf("%s: %.3g on average", signal.Name, load.now)
		if load.hasBaseline {
			signal.Why = "the statement with the largest increase"
			evidence = fmt.Sprintf("%s: %s %.3g → %.3g; %s", s.Node, signal.Name, load.before, load.now, signal.Why)
		}
		s.Signals = append(s.Signals, signal)
		s.Evidence = append(s.Evidence, evidence)
		s.Statement = key.text
		if wanted.state == run.StatementOnLock {
			s.Evidence = append(s.Evidence, loads.describeNewWaiter(key)...)
			s.Evidence = append(s.Evidence, loads.describeLockHolder(s.Node, load.now)...)
		}
	}
	return missing
}

// describeNewWaiter returns evidence about a further statement that began to wait for a lock. Other statements queue
// behind one that waits for an exclusive lock, such as ALTER TABLE.
func (loads statementLoads) describeNewWaiter(main statementKey) (evidence []string) {
	for key, load := range loads {
		if key != main && key.node == main.node && key.state == run.StatementOnLock && load.hasRisen() {
			evidence = append(evidence,
				fmt.Sprintf("`%s` also waited for a lock, and the others may queue behind it", key.text))
		}
	}
	slices.Sort(evidence)
	return evidence[:min(len(evidence), 4)]
}

// describeLockHolder returns evidence about what another backend did for at least half of the time in which the given
// mean number of backends waited for a lock. It ignores a statement that runs about as much in the baseline. The
// samples do not show which backend holds the lock.
func (loads statementLoads) describeLockHolder(node string, waiters float64) []string {
	key, ok := loads.largestIncrease(func(k statementKey) bool {
		return k.node == node && k.measure == timeDuringLockWait && loads[k].now >= min(waiters, 1)/2 &&
			loads[statementKey{node: node, measure: timeNotOnLock, text: k.text}].hasRisen()
	})
	switch {
	case !ok:
		return nil
	case key.text == "":
		return []string{"during the lock waits, another session was idle in a transaction, and may hold the lock"}
	}
	return []string{fmt.Sprintf("during the lock waits, another backend ran `%s`, and may hold the lock", key.text)}
}

// largestIncrease returns the wanted series whose load rose most. ok is false if no series is wanted.
func (loads statementLoads) largestIncrease(wanted func(statementKey) bool) (key statementKey, ok bool) {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(loads)), func(k statementKey) bool { return !wanted(k) })
	if len(keys) == 0 {
		return key, false
	}
	return slices.MaxFunc(keys, func(a, b statementKey) int {
		return cmp.Or(cmp.Compare(loads[a].now-loads[a].before, loads[b].now-loads[b].before),
			cmp.Compare(a.text, b.text))
	}), true
}
