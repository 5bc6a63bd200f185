// Package files reads user-supplied files up to a size limit, replaces small files in one durable
// step, and compares configured directories, which may not exist yet.
package files
