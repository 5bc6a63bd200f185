// Package tlsfile reads certificates and keys from files. It reloads them when the files change, so
// that a renewed certificate is used without a restart.
package tlsfile
