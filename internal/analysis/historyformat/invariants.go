package historyformat

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"brownout/checker"
	"brownout/checker/invariant"
	"brownout/internal/history"
)

// checkInvariant checks the invariant of a bank, set or counter history.
func (c *opCollector) checkInvariant() (checker.Finding, error) {
	if c.h.Model == Bank {
		return c.checkBank()
	}
	keys, err := c.splitKeys()
	if err != nil {
		return checker.Finding{}, err
	}
	if c.h.Model == Counter || (c.h.Model == setOrCounter && c.looksLikeCounter()) {
		c.h.Model = Counter
		return c.checkCounter(keys)
	}
	c.h.Model = Set
	return c.checkSet(keys)
}

// looksLikeCounter reports whether the history is of a counter and not of a set. It is a counter if the first read
// result is a number or, if there is no read result, if some number is added twice.
func (c *opCollector) looksLikeCounter() (repeated bool) {
	added := map[int64]bool{}
	for _, op := range c.ops {
		if op.isRead() && op.result != nil {
			_, number := op.result.(int64)
			return number
		}
		if n, number := op.value.(int64); number {
			repeated = repeated || added[n]
			added[n] = true
		}
	}
	return repeated
}

func (op *collectedOp) isRead() bool {
	return slices.Contains([]string{"read", "r", "get", "final-read"}, op.function)
}

func (op *collectedOp) badResultError(want string) error {
	err := fmt.Errorf("a read returns %s: want %s", abbreviate([]byte(formatEDN(op.result))), want)
	return &history.LineError{Line: op.resultLine, Err: err}
}

// splitKeys returns the key of each operation and strips it from the operation's value, if reads are invoked with [key
// nil] as in jepsen.independent. Otherwise all keys are empty.
func (c *opCollector) splitKeys() ([]string, error) {
	keys := make([]string, len(c.ops))
	keyed := slices.ContainsFunc(c.ops, func(op *collectedOp) bool {
		pair, _ := op.value.([]any)
		return op.isRead() && len(pair) == 2 && pair[1] == nil
	})
	if !keyed {
		return keys, nil
	}
	// Some clients return a result without its key.
	resultsLackKey := slices.ContainsFunc(c.ops, func(op *collectedOp) bool {
		pair, _ := op.result.([]any)
		return op.isRead() && op.result != nil && len(pair) != 2
	})
	for i, op := range c.ops {
		pair, _ := op.value.([]any)
		if len(pair) != 2 {
			return nil, op.errorf(":value %s: want [key value], as the reads have",
				abbreviate([]byte(formatEDN(op.value))))
		}
		keys[i] = formatEDN(pair[0])
		op.value = pair[1]
		if resultsLackKey || !op.isRead() || op.Outcome != history.OK {
			continue
		}
		pair, _ = op.result.([]any)
		if len(pair) != 2 || formatEDN(pair[0]) != keys[i] {
			return nil, op.badResultError("[" + keys[i] + " value]")
		}
		op.result = pair[1]
	}
	return keys, nil
}

func (c *opCollector) checkBank() (f checker.Finding, err error) {
	opt := invariant.BankOptions{Negative: c.opt.AllowNegativeBalances}
	if init := c.opt.InitialValue; init != nil && *init != "nil" {
		total, err := strconv.ParseInt(*init, 10, 64)
		if err != nil {
			return f, fmt.Errorf("--init %q: want the total of the bank's accounts, such as 100", *init)
		}
		opt.Total = &total
	}
	var ops []invariant.BankOp
	reads := 0
	for _, op := range c.ops {
		b := invariant.BankOp{Op: op.Op, Read: op.isRead()}
		if !b.Read && op.function != "transfer" {
			return f, op.errorf(":f :%s: model bank needs :transfer or :read", op.function)
		}
		if b.Read && op.Outcome == history.OK {
			reads++
			if b.Accounts, err = op.parseAccounts(); err != nil {
				return f, err
			}
		}
		ops = append(ops, b)
	}

	f = invariant.Bank(ops, opt)
	if lacksTotal := reads == 1 && opt.Total == nil; lacksTotal && f.Verdict == checker.Unknown {
		f.Why += "; set it with --init"
	}
	return f, nil
}

// parseAccounts parses the result of a read, which is a map or a list of balances.
func (op *collectedOp) parseAccounts() (all []invariant.Account, _ error) {
	const want = "a map of accounts to integer balances"
	balances, _ := op.result.(ednMap)
	if list, ok := op.result.([]any); ok {
		balances = ednMap{}
		for i, v := range list {
			balances[strconv.Itoa(i)] = v
		}
	}
	if balances == nil {
		return nil, op.badResultError(want)
	}
	for _, name := range slices.Sorted(maps.Keys(balances)) {
		n, ok := balances[name].(int64)
		if !ok && balances[name] != nil {
			return nil, op.badResultError(want)
		}
		all = append(all, invariant.Account{Name: strings.Trim(name, `"`), Balance: n, Missing: !ok})
	}
	return all, nil
}

func (c *opCollector) checkSet(keys []string) (f checker.Finding, _ error) {
	var ops []invariant.SetOp
	for i, op := range c.ops {
		s := invariant.SetOp{Op: op.Op, Key: keys[i], Read: op.isRead()}
		elements, ok := op.result.([]any)
		if !ok {
			elements, ok = op.result.(ednSet)
		}
		switch {
		case op.function == "add" && op.value != nil:
			elements = []any{op.value}
		case !s.Read:
			return f, op.errorf(":f :%s: model set needs :add with a value, or :read", op.function)
		case !ok && op.result != nil:
			return f, op.badResultError("a set or a list")
		}
		s.Elements = formatEachEDN(elements)
		op.result = nil
		ops = append(ops, s)
	}
	return invariant.Set(ops), nil
}

func (c *opCollector) checkCounter(keys []string) (f checker.Finding, _ error) {
	var ops []invariant.CounterOp
	for i, op := range c.ops {
		n, ok := op.value.(int64)
		switch {
		case op.isRead():
			n, ok = op.result.(int64)
			if !ok && op.result != nil {
				return f, op.badResultError("a counter's integer")
			}
		case workloadByFunction[op.function] == "counter" && (ok || op.value == nil):
			if !ok {
				n = 1
			}
			if strings.HasPrefix(op.function, "dec") {
				n = min(n, -n)
			}
		case op.function != "add" || !ok:
			return f, op.errorf(":f :%s: model counter needs :add with an integer, or :read", op.function)
		}
		ops = append(ops, invariant.CounterOp{Op: op.Op, Key: keys[i], Read: op.isRead(), Value: n})
	}
	return invariant.Counter(ops), nil
}
