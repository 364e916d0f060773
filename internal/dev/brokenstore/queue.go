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
	if s.isOnEveryNth(200, "misroutes") {
		s.commit(record{Op: "enqueue", Key: "k0", Value: req.Value})
		message.Key = "k1"
	}
	if len(s.queues[req.Key]) >= 100 && s.isOn("drops-oldest") {
		s.removeJob(req.Key, s.queues[req.Key][0].Value)
	}
	s.commit(message)
	return successReply(nil)
}

func (s *store) removeJob(key, value string) { s.commit(record{Op: "ack", Key: key, Value: value}) }

func (s *store) dequeue(req request) reply {
	data := jsonObject{"messages": s.awaitBatch(req, func() []jsonObject { return s.deliverJobs(req) })}
	if !s.isOn("cannot-count") {
		data["empty"] = len(s.queues[req.Key]) == 0
	}
	return successReply(data)
}

// deliverJobs returns the next batch of a queue's jobs, and marks them as held by a consumer.
func (s *store) deliverJobs(req request) []jsonObject {
	batch := []jsonObject{}
	queue := slices.Clone(s.queues[req.Key])
	if len(queue) > 1 && s.isOn("newest-first") {
		slices.Reverse(queue)
	}
	for _, j := range queue {
		if len(batch) == req.Data.Max || (s.isPastDefectOnset() && s.isOn("delivery-wedges")) {
			break
		}
		if time.Now().Before(j.heldUntil) || s.isWithheld(j.record) {
			continue
		}
		if !j.heldUntil.IsZero() && s.isOn("drops-unacknowledged") {
			s.removeJob(req.Key, j.Value)
			continue
		}
		j.heldUntil = time.Now().Add(milliseconds(req.Data.AckTimeoutMS))
		if s.isOn("deletes-on-delivery") {
			s.removeJob(req.Key, j.Value)
		}
		value := j.Value
		if s.isOnEveryNth(300, "truncates") {
			value = value[:len(value)-1]
		}
		if !s.isOnEveryNth(100, "loses-deliveries") {
			batch = append(batch, jsonObject{"id": j.Value, "value": value})
		}
	}
	return batch
}

func (s *store) ack(req request) reply {
	for _, id := range req.Data.IDs {
		if !s.isOnEveryNth(20, "forgets-acks") {
			s.removeJob(req.Key, id)
		}
	}
	if rest := s.queues[req.Key]; len(rest) > 0 && s.isOn("acks-one-more") {
		s.removeJob(req.Key, rest[len(rest)-1].Value)
	}
	return successReply(nil)
}

func (s *store) nack(req request) reply {
	for _, j := range s.queues[req.Key] {
		if slices.Contains(req.Data.IDs, j.Value) && !s.isOn("ignores-nacks") {
			j.heldUntil = time.Time{}
		}
	}
	return successReply(nil)
}
