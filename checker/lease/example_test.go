package lease_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"brownout/checker"
	"brownout/checker/lease"
)

func ExampleNew() {
	c := lease.New(lease.Options{})
	defer c.Close()
	for i, holder := range []string{"alice", "bob"} {
		data, err := checker.Payload(lease.LeaseRequest{Holder: holder, TTLMS: 5000}, lease.Acquisition{Acquired: true})
		if err != nil {
			log.Fatal(err)
		}
		at := int64(i) * int64(time.Second)
		c.Add(&checker.Operation{
			ID: int64(i), Client: i, Key: "jobs", Kind: lease.Acquire, Outcome: checker.OutcomeOK,
			Call: at, Return: at, Data: data,
		})
	}
	findings, err := c.Findings(context.Background(), checker.Options{})
	if err != nil {
		log.Fatal(err)
	}
	for _, f := range findings[:2] {
		fmt.Printf("%s: %s: %s\n", f.Name, f.Verdict, f.Why)
	}
	// Output:
	// exclusive: illegal: two holders: alice was to hold jobs until 5s, but bob acquired it at 1s
	// expires: not_checked: nothing observed: no lease was seen to expire
}
