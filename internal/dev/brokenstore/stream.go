package main

func (s *store) publish(req request) reply {
	message := record{Op: "publish", Key: req.Key, Value: req.Value}
	offset := len(s.streams[req.Key])
	s.commit(message)
	if s.everyNth(200, "appends-twice") {
		s.commit(message)
	}
	return success(fields{"offset": offset})
}

func (s *store) consume(c *session, req request) reply {
	// A stalled consumer recovers if it starts again from the beginning, as a final read does.
	if req.Data.From == 0 {
		c.earlyConsumer = !s.pastOnset()
	}
	stalled := s.pastOnset() && ((c.earlyConsumer && s.on("consumer-stalls")) || s.on("delivery-wedges"))
	messages := s.await(req, func() []fields {
		if stalled {
			return []fields{}
		}
		return s.messages(req)
	})
	return success(fields{"messages": s.garble(messages)})
}

func (s *store) messages(req request) []fields {
	stream := s.streams[req.Key]
	batch := []fields{}
	for i := req.Data.From; i < len(stream) && len(batch) < req.Data.Max && !s.withheld(stream[i]); i++ {
		if len(batch) == 3 && s.on("small-batches") {
			break
		}
		batch = append(batch, fields{"offset": i, "value": stream[i].Value})
	}
	return batch
}
