package main

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// This file has a web application, for the read-backs of an HTTP load:
//
//	POST /orders         places the order {"ref": 17, "item": 3}, and returns the receipt's number
//	GET  /orders/REF     returns the order's item and its payments
//	GET  /receipts/N     returns 200 if the receipt exists
//
// An order is a stream of the store, with one message for each payment. The stream "receipts" lists all orders.

const (
	receiptsStream = "receipts"
	// firstReceipt is the number of the first receipt. A float64 cannot tell it from the next number.
	firstReceipt = 1 << 60
	// lateReplyDelay exceeds the timeout of the tests' HTTP loads.
	lateReplyDelay = 600 * time.Millisecond
	// exampleOrders is the number of orders that exist from the start, with the switch "has-examples".
	exampleOrders = 30
)

// A shop is a web application that keeps its orders in a store.
type shop struct{ *store }

func serveShop(address, dir string, sw *switchSet) error {
	s, err := openStore(dir, sw)
	if err != nil {
		return err
	}
	app := shop{s}
	if len(s.streams) == 0 && s.isOn("has-examples") {
		for ref := 1; ref <= exampleOrders; ref++ {
			app.pay(strconv.Itoa(ref), "example")
		}
	}
	routes := http.NewServeMux()
	routes.Handle("POST /orders", app.handler(app.placeOrder))
	routes.Handle("GET /orders/{ref}", app.handler(app.showOrder))
	routes.Handle("GET /receipts/{number}", app.handler(app.showReceipt))
	return http.ListenAndServe(address, routes)
}

// handler returns a handler that runs handle under the store's lock, and syncs the store before it replies.
func (s shop) handler(handle func(r *http.Request, body []byte) (status int, reply jsonObject)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // an incomplete body is invalid JSON
		s.mu.Lock()
		status, reply := handle(r, body)
		s.mu.Unlock()
		s.sync()
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(reply) // the client may have timed out
	}
}

func (s shop) placeOrder(r *http.Request, body []byte) (int, jsonObject) {
	var order struct{ Ref, Item json.Number }
	if json.Unmarshal(body, &order) != nil {
		return http.StatusBadRequest, nil
	}
	ref := order.Ref.String()
	item := order.Item.String()
	isRetry := r.Header.Get("Idempotency-Key") != "" && len(s.streams[ref]) > 0
	switch {
	case s.isOnEveryNth(50, "sheds-load"):
		return http.StatusServiceUnavailable, nil
	case s.isOnEveryNth(20, "refuses-with-200"):
		return http.StatusOK, jsonObject{"errors": []string{"not saved"}}
	case s.isOnEveryNth(20, "drops-with-200"):
		return http.StatusOK, jsonObject{"receipt": 1}
	case s.isOnEveryNth(20, "drops-with-other-200"):
		return http.StatusOK, jsonObject{"queued": true}
	case s.isOnEveryNth(20, "pays-with-other-200"):
		s.pay(ref, item)
		return http.StatusOK, jsonObject{"queued": true}
	case s.isOnEveryNth(20, "swallows-errors"), isRetry && !s.isOn("ignores-idempotency-key"):
		return http.StatusCreated, nil
	case s.isOn("queues-in-memory"):
		time.AfterFunc(deliveryLag, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.pay(ref, item)
		})
		return http.StatusAccepted, nil
	case s.isOnEveryNth(20, "mixes-up-items"):
		item += "0"
	case s.isOnEveryNth(20, "pays-twice"):
		s.pay(ref, item)
	case s.isOnEveryNth(20, "pays-twice-and-fails"):
		s.pay(ref, item)
		s.pay(ref, item)
		return http.StatusBadGateway, nil
	case s.isOnEveryNth(20, "pays-twice-and-declines"):
		s.pay(ref, item)
		s.pay(ref, item)
		return http.StatusPaymentRequired, nil
	case s.isOnEveryNth(20, "declines"):
		return http.StatusPaymentRequired, nil
	}
	receipt := s.pay(ref, item)
	if s.isOnEveryNth(50, "late-replies") {
		s.sleepUnlocked(lateReplyDelay)
	}
	return http.StatusCreated, jsonObject{"receipt": receipt}
}

// pay records one payment of an order, and returns the number of its receipt.
func (s shop) pay(ref, item string) int64 {
	s.commit(record{Op: "publish", Key: ref, Value: item})
	s.commit(record{Op: "publish", Key: receiptsStream, Value: ref})
	return firstReceipt + int64(len(s.streams[receiptsStream])-1)
}

func (s shop) showOrder(r *http.Request, _ []byte) (int, jsonObject) {
	payments := slices.DeleteFunc(slices.Clone(s.streams[r.PathValue("ref")]), s.isWithheld)
	switch {
	case s.isPastDefectOnset() && s.isOn("reads-fail"):
		return http.StatusInternalServerError, nil
	case s.isOnEveryNth(10, "limits-reads"):
		return http.StatusTooManyRequests, nil
	case len(payments) > 0:
		return http.StatusOK, jsonObject{"item": payments[0].Value, "payments": payments}
	case s.isOn("finds-anything"):
		return http.StatusOK, nil
	}
	return http.StatusNotFound, nil
}

func (s shop) showReceipt(r *http.Request, _ []byte) (int, jsonObject) {
	number, err := strconv.ParseInt(r.PathValue("number"), 10, 64)
	if err != nil || number < firstReceipt || number-firstReceipt >= int64(len(s.streams[receiptsStream])) {
		return http.StatusNotFound, nil
	}
	return http.StatusOK, nil
}
