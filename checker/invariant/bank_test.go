package invariant

import (
	"fmt"
	"testing"
)

// bankRead returns a read of the accounts a0, a1 and so on.
func bankRead(op Op, balances ...int64) BankOp {
	read := BankOp{Op: op, Read: true}
	for i, balance := range balances {
		read.Accounts = append(read.Accounts, Account{Name: fmt.Sprint("a", i), Balance: balance})
	}
	return read
}

// Only the reads that may have followed a transfer count as evidence.
func TestBankCheckNeedsAReadAfterATransfer(t *testing.T) {
	const noTransfer = "not_checked: nothing observed: no read followed an acknowledged transfer"
	initial := bankRead(okOp(0, 1), 5, 5)
	for _, tt := range []struct {
		name string
		ops  []BankOp
		want string
	}{
		{
			"read returns as the transfer is sent",
			[]BankOp{initial, bankRead(okOp(5, 10), 5, 5), {Op: okOp(10, 20)}},
			noTransfer,
		},
		{
			"reads return after the transfers were sent, and one finds an empty account",
			[]BankOp{
				initial,
				{Op: okOp(10, 20)},
				{Op: okOp(10, 20)},
				bankRead(okOp(5, 11), 5, 5),
				bankRead(okOp(30, 31), 0, 10),
			},
			"ok: 2 reads found the total of 10, with 2 transfers",
		},
		{
			"changed balances prove that a timed-out transfer committed",
			[]BankOp{initial, {Op: unknownOp(10, 20)}, bankRead(okOp(30, 31), 4, 6), bankRead(okOp(40, 41), 4, 6)},
			"ok: 2 reads found the total of 10, with 0 transfers",
		},
		{
			"read finds no accounts",
			[]BankOp{{Op: okOp(10, 20)}, bankRead(okOp(30, 31))},
			"not_checked: nothing observed: no read returned an account",
		},
	} {
		assertFinding(t, tt.name, Bank(tt.ops, BankOptions{}), tt.want)
	}
}

func TestBankInfersItsTotalFromTheReadsBeforeTheFirstTransfer(t *testing.T) {
	for _, tt := range []struct {
		name string
		ops  []BankOp
		want string
	}{
		{
			"most reads follow the first of two transfers",
			[]BankOp{
				bankRead(okOp(0, 1), 10),
				{Op: okOp(10, 11)},
				bankRead(okOp(20, 21), 9),
				bankRead(okOp(30, 31), 9),
				{Op: okOp(40, 41)},
			},
			"illegal: wrong total: a read found a total of 9 instead of 10 (and 1 more)",
		},
		{
			"only early read finds no accounts",
			[]BankOp{bankRead(okOp(0, 1)), {Op: okOp(10, 11)}, bankRead(okOp(20, 21), 10), bankRead(okOp(30, 31), 10)},
			"illegal: wrong total: a read found a total of 0 instead of 10",
		},
		{
			"first of two equally common totals wins",
			[]BankOp{bankRead(okOp(0, 1), 10), bankRead(okOp(2, 3), 9)},
			"illegal: wrong total: a read found a total of 9 instead of 10",
		},
	} {
		assertFinding(t, tt.name, Bank(tt.ops, BankOptions{}), tt.want)
	}
}
