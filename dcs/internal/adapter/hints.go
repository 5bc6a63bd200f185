package adapter

import "github.com/tanist-ha/tanist/dcs"

// hintBufferSize is how many hints may wait for the reader before they are merged.
const hintBufferSize = 64

// NewHints makes the channel of a watch.
func NewHints() chan dcs.Hint { return make(chan dcs.Hint, hintBufferSize) }

// namespaceBufferSize holds the positions that 1,000 clusters write in 40 s. More would cost
// too much memory while the reader is busy.
const namespaceBufferSize = 1 << 14

// NewNamespaceHints makes the channel of a dcs.NamespaceWatcher.
func NewNamespaceHints() chan dcs.Hint { return make(chan dcs.Hint, namespaceBufferSize) }

// SendHint puts a hint into the channel of a watch without blocking. When the reader is behind,
// hints are merged into "anything may have changed". Only one goroutine may send at a time.
func SendHint(hints chan dcs.Hint, h dcs.Hint) {
	for {
		select {
		case hints <- h:
			return
		default:
		}
		select {
		case old := <-hints:
			h = dcs.Hint{Version: max(old.Version, h.Version)}
		default: // the reader was faster
		}
	}
}
