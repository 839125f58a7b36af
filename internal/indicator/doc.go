// Package indicator has the small rules about indicators: which values of a case become one, which networks need a
// confirmation, and recalls. Its packages read and import lists, and write block lists.
package indicator
