package state

// concerns reports whether an answer is to one of these questions.
func (h *Handover) concerns(e *PeerAnswered) bool {
	asked := e.LSN == h.End || !e.Sent.Before(h.EndAt) && (h.Candidate == "" || h.Candidate == e.Answer.Name)
	return h.End != 0 && asked && SameTimeline(e.Answer.Position.Timeline, h.Timeline)
}

// advances reports whether a candidate has more WAL than at its last answer in this hand-over.
// While padding arrives only Received grows: the replay skips to the end of the segment at once.
func (h *Handover) advances(before PeerView, a *PeerAnswer) bool {
	was := &before.Answer
	return was.Reachable && !before.At.Before(h.EndAt) &&
		(a.Position.LSN > was.Position.LSN || a.Received > was.Received)
}
