// Package indicator groups the packages through which indicators enter and leave a site: the formats of lists, imports,
// the values of cases, and block lists.
package indicator
