//go:build linux

package large

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// The layout of the picture, in pixels.
const (
	width, left, right = 720, 56, 16
	panel, top, bottom = 190, 32, 28 // of each system's part
)

// picture draws the commits of each second of an asynchronous switchover as SVG: for each system,
// the round with the median outage. Both have the same scales.
func picture(results []result) string {
	var rounds []result
	var seconds, most int
	for _, who := range []system{tanist, patroni} {
		s := seriesOf(results, asynchronous, switchover, who)
		if len(s) == 0 {
			continue
		}
		slices.SortFunc(s, func(a, b result) int { return cmp.Compare(a.Outage, b.Outage) })
		r := s[len(s)/2]
		rounds, seconds, most = append(rounds, r), max(seconds, len(r.Throughput)), max(most, slices.Max(r.Throughput))
	}
	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" `+
		`font-size="12">`+"\n"+`<rect width="100%%" height="100%%" fill="white"/>`+"\n", width, len(rounds)*panel+20)
	for i, r := range rounds {
		fmt.Fprintf(&svg, `<g transform="translate(%d %d)">`+"\n", left, i*panel+top)
		drawRound(&svg, r, float64(width-left-right)/float64(seconds), float64(panel-top-bottom)/float64(most))
		svg.WriteString("</g>\n")
	}
	fmt.Fprintf(&svg, `<text x="%d" y="%d" text-anchor="middle">seconds since the request</text>`+"\n</svg>\n",
		width/2, len(rounds)*panel+10)
	return svg.String()
}

// drawRound draws a bar for each second. The scales are pixels for a second and for a commit.
func drawRound(svg *strings.Builder, r result, second, commit float64) {
	const height = panel - top - bottom
	text := func(x, y float64, anchor, label string) {
		fmt.Fprintf(svg, `<text x="%.0f" y="%.0f" text-anchor="%s">%s</text>`+"\n", x, y, anchor, label)
	}
	text(0, -12, "start", fmt.Sprintf("%s: commits a second. The outage, in red, lasts %.2f s.", r.System, r.Outage))
	fmt.Fprintf(svg, `<rect x="%.1f" width="%.1f" height="%d" fill="#f4b6b0"/>`+"\n",
		(before.Seconds()+r.Until)*second, r.Outage*second, height)
	for i, n := range r.Throughput {
		fmt.Fprintf(svg, `<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" fill="#33679b" opacity="0.85"/>`+"\n",
			float64(i)*second+1, height-float64(n)*commit, second-2, float64(n)*commit)
		if since := i - int(before.Seconds()); since%2 == 0 {
			text(float64(i)*second, height+16, "middle", fmt.Sprint(since))
		}
	}
	for _, n := range []int{0, r.Rate} {
		y := height - float64(n)*commit
		fmt.Fprintf(svg, `<path d="M0 %.1fH%d" stroke="#777"/>`+"\n", y, width-left-right)
		text(-6, y+4, "end", fmt.Sprint(n))
	}
}
