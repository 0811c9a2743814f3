// Package remedy is the former name of package certhint.
package remedy

import "kith/control/internal/certhint"

// OpenKey is [certhint.OpenKey].
const OpenKey = certhint.OpenKey
