package scaling

import (
	"fmt"
	"io"
	"strings"
)

// An operation is a request to a simulated store.
type operation struct {
	apply    func() // takes effect in the store
	invoke   func(client, now int)
	complete func(client, now int)
}

// simulate runs count operations of concurrent clients. Each takes effect at a random time between its invocation and
// its completion, so the history is linearizable.
func (g *generator) simulate(count, clients int, next func(id int) operation) {
	steps := make([][]func(client, now int), clients) // the remaining steps of each client's operation
	started := 0

	for now := 0; now < 3*count; {
		client := g.IntN(clients)
		if len(steps[client]) == 0 && started < count {
			started++
			op := next(started)
			steps[client] = append(steps[client], op.invoke, func(int, int) { op.apply() }, op.complete)
		}
		if len(steps[client]) > 0 {
			now++
			steps[client][0](client, now)
			steps[client] = steps[client][1:]
		}
	}
}

// ednOperation returns an operation that writes its events as Jepsen does. apply returns the type and the value of the
// completion.
func ednOperation(w io.Writer, f, value string, apply func() (outcome, value string)) operation {
	outcome := "invoke"
	write := func(client, now int) {
		fmt.Fprintf(w, "{:type :%s, :f :%s, :value %s, :time %d, :process %d}\n", outcome, f, value, 1000*now, client)
	}
	return operation{apply: func() { outcome, value = apply() }, invoke: write, complete: write}
}

// keyRequest draws a put of the value id or a get, on one of the keys of store. apply returns the key's value
// afterwards, which is 0 if the key is absent.
func (g *generator) keyRequest(store map[int]int, id int) (key int, isPut bool, apply func() int) {
	key = g.IntN(1000)
	isPut = g.IntN(2) == 0
	return key, isPut, func() int {
		if isPut {
			store[key] = id
		}
		return store[key]
	}
}

func writeKeysAsJSON(g *generator, size int) {
	store := map[int]int{}
	g.stream("history.jsonl", func(w io.Writer) {
		g.simulate(size, 16, func(id int) operation {
			key, isPut, apply := g.keyRequest(store, id)
			var value, call int

			complete := func(client, now int) {
				fields := fmt.Sprintf(`"kind":"get","result":"%d"`, value)
				if isPut {
					fields = fmt.Sprintf(`"kind":"put","value":"%d"`, value)
				} else if value == 0 {
					fields = `"kind":"get","result":null`
				}
				fmt.Fprintf(w, `{"op":%d,"client":%d,"key":"%d",%s,"outcome":"ok",`, id, client, key, fields)
				fmt.Fprintf(w, `"due_ns":%d,"call_ns":%[1]d,"return_ns":%d,"node":"n1"}`+"\n", 1000*call, 1000*now)
			}
			return operation{
				apply:    func() { value = apply() },
				invoke:   func(_, now int) { call = now },
				complete: complete,
			}
		})
	})
}

// writeKeysAsEDN writes the same operations as [writeKeysAsJSON].
func writeKeysAsEDN(g *generator, size int) {
	store := map[int]int{}
	g.stream("history.edn", func(w io.Writer) {
		g.simulate(size, 16, func(id int) operation {
			key, isPut, apply := g.keyRequest(store, id)
			pair := func(value int) string { return fmt.Sprintf("[%d %s]", key, nilIfZero(value)) }
			respond := func() (string, string) { return "ok", pair(apply()) }

			if isPut {
				return ednOperation(w, "write", pair(id), respond)
			}
			return ednOperation(w, "read", pair(0), respond)
		})
	})
}

func nilIfZero(value int) string {
	if value == 0 {
		return "nil"
	}
	return fmt.Sprint(value)
}

// writeRegister writes the reads, writes and swaps of Jepsen's classic test: five clients, and five values.
func writeRegister(g *generator, size int) {
	register := 0
	g.stream("history.edn", func(w io.Writer) {
		g.simulate(size, 5, func(int) operation {
			from, to := 1+g.IntN(5), 1+g.IntN(5)
			pair := fmt.Sprintf("[%d %d]", from, to)

			switch g.IntN(3) {
			case 0:
				return ednOperation(w, "read", "nil", func() (string, string) { return "ok", nilIfZero(register) })
			case 1:
				return ednOperation(w, "write", fmt.Sprint(to), func() (string, string) {
					register = to
					return "ok", fmt.Sprint(to)
				})
			}
			return ednOperation(w, "cas", pair, func() (string, string) {
				if register != from {
					return "fail", pair
				}
				register = to
				return "ok", pair
			})
		})
	})
}

// writeTransactions writes transactions that read one list and append to another. As in Elle, a few keys are in use at
// a time, which keeps the lists short.
func writeTransactions(g *generator, size int) {
	lists := map[int]string{}
	g.stream("history.edn", func(w io.Writer) {
		g.simulate(size, 10, func(id int) operation {
			read, appended := id/20+g.IntN(10), id/20+g.IntN(10)
			value := func(list string) string {
				return fmt.Sprintf("[[:r %d %s] [:append %d %d]]", read, list, appended, id)
			}

			return ednOperation(w, "txn", value("nil"), func() (string, string) {
				seen := "[" + strings.TrimSpace(lists[read]) + "]"
				lists[appended] += fmt.Sprint(" ", id)
				return "ok", value(seen)
			})
		})
	})
}
