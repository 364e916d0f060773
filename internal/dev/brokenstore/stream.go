package main

func (s *store) publish(req request) reply {
	message := record{Op: "publish", Key: req.Key, Value: req.Value}
	offset := len(s.streams[req.Key])
	s.commit(message)
	if s.isOnEveryNth(200, "appends-twice") {
		s.commit(message)
	}
	return successReply(jsonObject{"offset": offset})
}

func (s *store) consume(c *session, req request) reply {
	// A stalled consumer recovers if it starts again from the beginning, as a final read does.
	if req.Data.From == 0 {
		c.earlyConsumer = !s.isPastDefectOnset()
	}
	stalled := s.isPastDefectOnset() && ((c.earlyConsumer && s.isOn("consumer-stalls")) || s.isOn("delivery-wedges"))
	messages := s.awaitBatch(req, func() []jsonObject {
		if stalled {
			return []jsonObject{}
		}
		return s.readMessages(req)
	})
	return successReply(jsonObject{"messages": s.applyDeliveryDefects(messages)})
}

func (s *store) readMessages(req request) []jsonObject {
	stream := s.streams[req.Key]
	batch := []jsonObject{}
	for i := req.Data.From; i < len(stream) && len(batch) < req.Data.Max && !s.isWithheld(stream[i]); i++ {
		if len(batch) == 3 && s.isOn("small-batches") {
			break
		}
		batch = append(batch, jsonObject{"offset": i, "value": stream[i].Value})
	}
	return batch
}
