// Package source reads the file with the sources of a site, and connects to each kind of source. The function sources
// and the command "sources test" use it, so that a test shows what the site does.
//
// The packages below it read one kind of source each, or serve several. A new kind belongs there.
package source
