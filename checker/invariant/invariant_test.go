package invariant

import (
	"strconv"
	"strings"
	"testing"

	"brownout/checker"
)

// checkScript parses a script of operations such as "ok add 1", and checks it with the given model. Operations
// separated by "|" are concurrent, and ";" waits for all earlier operations.
func checkScript(model, script string) checker.Finding {
	var bank []BankOp
	var set []SetOp
	var counter []CounterOp
	for round, group := range strings.Split(script, ";") {
		for one := range strings.SplitSeq(group, "|") {
			words := strings.Fields(one)
			op := Op{Call: int64(10 * round), Return: int64(10*round + 5), Outcome: checker.Outcome(words[0])}
			b := BankOp{Op: op, Read: words[1] == "read"}
			for _, word := range words[2:] {
				n, err := strconv.ParseInt(word, 10, 64)
				b.Accounts = append(b.Accounts, Account{Balance: n, Missing: err != nil})
			}
			bank = append(bank, b)
			set = append(set, SetOp{Op: op, Read: b.Read, Elements: words[2:]})
			counter = append(counter, CounterOp{Op: op, Read: b.Read, Value: b.totalBalance()})
		}
	}
	return map[string]checker.Finding{
		"bank": Bank(bank, BankOptions{}), "set": Set(set), "counter": Counter(counter),
		"credit": Bank(bank, BankOptions{Total: new(int64(10)), Negative: true}),
	}[model]
}

func TestBankSetAndCounterChecksDetectInvariantViolations(t *testing.T) {
	for _, tt := range []struct{ model, script, want string }{
		{"bank", "ok read 5 5; ok transfer; ok read 1 9; unknown read", "ok"},
		{"bank", "ok read 5 4; ok read 1 9; ok read 2 8", "illegal: wrong total: a read found a total of 9"},
		{"bank", "ok read 5 5; ok transfer; ok read 4 5; ok read 4 5", "illegal: wrong total: a read found a total of 9"},
		{"bank", "ok read; ok transfer; ok read", "not_checked"},
		{"credit", "ok read", "illegal: wrong total"},
		{"bank", "ok read -1 11", "illegal: negative"},
		{"bank", "ok read nil 10", "illegal: missing"},
		{"bank", "ok transfer; ok read 1 8", "unknown"},
		{"bank", "ok transfer", "not_checked"},
		{"credit", "ok transfer; ok read -1 11", "ok"},
		{"credit", "ok read 1 8", "illegal: wrong total"},
		{"set", "ok add 1 | unknown add 2 | unknown add 3; ok read; ok read 2 1 | ok add 4", "ok"},
		{"set", "ok add 1 | ok add 2; ok read 2", "illegal: lost"},
		{"set", "unknown add 1; ok read 1; ok read", "illegal: lost"},
		{"set", "fail add 1; ok read 1", "illegal: unexpected"},
		{"set", "ok read 1; ok add 1", "illegal: unexpected"},
		{"set", "ok add 1; ok read 1 1", "illegal: duplicate"},
		{"set", "ok add 1; ok read 1; ok add 1; ok read 1 1", "ok"},
		{"set", "ok add 1; ok read 1; ok add 2; ok add 3; fail read", "unknown"},
		{"set", "ok add 1; unknown read", "not_checked"},
		{"counter", "ok add 1 | unknown add 2; ok read 1; ok read 7 | ok add 4", "ok"},
		{"counter", "ok add 5; ok add -2 | ok read 3 | ok read 5", "ok"},
		{"counter", "ok add 5; ok add -2; ok read 5", "illegal: counter too high"},
		{"counter", "ok add 1 | fail add 1; ok read 2", "illegal: counter too high"},
		{"counter", "ok add 1; ok read 0", "illegal: counter too low"},
		{"counter", "ok read 0; ok add 1", "not_checked"},
		{"counter", "unknown add 1; ok read 0", "not_checked"},
		{"counter", "ok add 1; ok read 1; ok add 1; ok add 1", "unknown"},
		{"counter", strings.Repeat("ok add 1; ", 30) + "ok read 30; ok add 1", "ok"},
		{"counter", strings.Repeat("ok add 1; ", 30) + "ok read 30; ok add 1; fail read", "ok"},
		{"set", "ok add 1; ok add 2; ok read 1 2; ok add 3", "unknown"},
		{"bank", "fail transfer; ok read 5 5; fail transfer; ok read 5 5", "not_checked"},
		{"bank", "ok read 5 5; ok transfer; ok read 1 9; ok transfer; unknown read", "unknown"},
	} {
		f := checkScript(tt.model, tt.script)
		if got := string(f.Verdict) + ": " + f.Why; !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s %q: %s; want %s", tt.model, tt.script, got, tt.want)
		}
	}
}
