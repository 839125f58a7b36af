// Package tour plays the story of `auroramesh demo --tour`: an attack spreads over five sites, and one of them loses
// its lines for a while. The tour reports a step only after the API of the sites has shown its result.
package tour
