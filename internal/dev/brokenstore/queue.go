package main

import (
	"slices"
	"time"
)

// A job is a message in a queue. Its value is also its id.
type job struct {
	record
	heldUntil time.Time // end of the ack timeout; zero if no consumer holds the job; not persisted
}

func (s *store) enqueue(req request) reply {
	message := record{Op: "enqueue", Key: req.Key, Value: req.Value}
	if s.everyNth(200, "misroutes") {
		s.commit(record{Op: "enqueue", Key: "k0", Value: req.Value})
		message.Key = "k1"
	}
	if len(s.queues[req.Key]) >= 100 && s.on("drops-oldest") {
		s.remove(req.Key, s.queues[req.Key][0].Value)
	}
	s.commit(message)
	return success(nil)
}

func (s *store) remove(key, value string) { s.commit(record{Op: "ack", Key: key, Value: value}) }

func (s *store) dequeue(req request) reply {
	data := fields{"messages": s.await(req, func() []fields { return s.deliverJobs(req) })}
	if !s.on("cannot-count") {
		data["empty"] = len(s.queues[req.Key]) == 0
	}
	return success(data)
}

// deliverJobs returns the next batch of a queue's jobs, and marks them as held by a consumer.
func (s *store) deliverJobs(req request) []fields {
	batch := []fields{}
	queue := slices.Clone(s.queues[req.Key])
	if len(queue) > 1 && s.on("newest-first") {
		slices.Reverse(queue)
	}
	for _, j := range queue {
		if len(batch) == req.Data.Max || (s.pastOnset() && s.on("delivery-wedges")) {
			break
		}
		if time.Now().Before(j.heldUntil) || s.withheld(j.record) {
			continue
		}
		if !j.heldUntil.IsZero() && s.on("drops-unacknowledged") {
			s.remove(req.Key, j.Value)
			continue
		}
		j.heldUntil = time.Now().Add(milliseconds(req.Data.AckTimeoutMS))
		if s.on("deletes-on-delivery") {
			s.remove(req.Key, j.Value)
		}
		value := j.Value
		if s.everyNth(300, "truncates") {
			value = value[:len(value)-1]
		}
		if !s.everyNth(100, "loses-deliveries") {
			batch = append(batch, fields{"id": j.Value, "value": value})
		}
	}
	return batch
}

func (s *store) ack(req request) reply {
	for _, id := range req.Data.IDs {
		if !s.everyNth(20, "forgets-acks") {
			s.remove(req.Key, id)
		}
	}
	if rest := s.queues[req.Key]; len(rest) > 0 && s.on("acks-one-more") {
		s.remove(req.Key, rest[len(rest)-1].Value)
	}
	return success(nil)
}

func (s *store) nack(req request) reply {
	for _, j := range s.queues[req.Key] {
		if slices.Contains(req.Data.IDs, j.Value) && !s.on("ignores-nacks") {
			j.heldUntil = time.Time{}
		}
	}
	return success(nil)
}
