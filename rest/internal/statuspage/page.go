// Package statuspage is the page at GET /ui: one HTML document, and the report that it shows.
//
// All judgments are made here, in Go, by pure functions over a [Snapshot]. The page's script only
// draws the [Report], and says when it is old.
package statuspage

import (
	"crypto/sha256"
	_ "embed" // the three files of the page
	"encoding/base64"
	"strings"
	"sync"
)

var (
	//go:embed page.html
	markup string
	//go:embed page.css
	style string
	//go:embed page.js
	script string
)

// Page returns the HTML document and its content security policy. Style and script are inside the
// document, so that it needs no address but its own, and the policy allows exactly these two.
var Page = sync.OnceValues(func() (html, policy string) {
	html = strings.NewReplacer(
		"<style></style>", "<style>"+style+"</style>",
		"<script></script>", "<script>"+script+"</script>",
	).Replace(markup)
	return html, strings.Join([]string{
		"default-src 'none'",
		"script-src " + hashSource(script),
		"style-src " + hashSource(style),
		"connect-src 'self'",
		"img-src data:", // the icon of the tab
		"base-uri 'none'",
		"form-action 'none'",
		"frame-ancestors 'none'",
		"require-trusted-types-for 'script'",
		"trusted-types 'none'",
	}, "; ")
})

// hashSource names an inline text in a policy. A browser hashes it with Unix line endings, whatever
// a checkout has made of them.
func hashSource(text string) string {
	sum := sha256.Sum256([]byte(strings.ReplaceAll(text, "\r\n", "\n")))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
