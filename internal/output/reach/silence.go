package reach

// What the silence of another agent tells, as part of a sentence that begins with the member's
// name.
const (
	NoAgent   = "its machine answers, and no agent runs there"
	NoMachine = "its machine does not answer: it is lost, or cut off"
	NoWord    = "its agent takes the question and does not answer: it hangs, or its machine does"
)
