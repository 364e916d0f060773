package checker_test

import (
	"context"
	"fmt"
	"strings"

	"brownout/checker"
)

// The store acknowledges a write of "b", but a later read returns the older value "a".
func ExampleCheck() {
	a, b := "a", "b"
	res, err := checker.Check(context.Background(), []checker.Operation{
		{ID: 1, Client: 1, Key: "k", Kind: checker.KindPut, Value: &a, Outcome: checker.OutcomeOK, Call: 0, Return: 1e6},
		{ID: 2, Client: 1, Key: "k", Kind: checker.KindPut, Value: &b, Outcome: checker.OutcomeOK, Call: 2e6, Return: 3e6},
		{ID: 3, Client: 2, Key: "k", Kind: checker.KindGet, Result: &a, Outcome: checker.OutcomeOK, Call: 4e6, Return: 5e6},
		{ID: 4, Client: 2, Key: "k", Kind: checker.KindGet, Result: &b, Outcome: checker.OutcomeOK, Call: 6e6, Return: 7e6},
	}, checker.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(res.Verdict, res.Conflicts[0].Label, res.Conflicts[0].Ops)
	// Output: illegal stale read [1 2 3]
}

func ExampleReadHistory() {
	ops, err := checker.ReadHistory(strings.NewReader(`{"op":1,"client":1,"key":"k","kind":"put","value":"a","outcome":"ok","due_ns":0,"call_ns":0,"return_ns":5,"node":"n1"}
{"op":2,"client":1,"key":"k","kind":"get","result":"a","outcome":"ok","due_ns":6,"call_ns":6,"return_ns":9,"node":"n1"}
`))
	if err != nil {
		fmt.Println(err)
		return
	}
	res, err := checker.Check(context.Background(), ops, checker.Options{})
	fmt.Println(res.Verdict, err)
	// Output: ok <nil>
}
