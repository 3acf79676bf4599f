// Each feature level includes the ones before it.

import { describe, expect, test } from 'vitest';
import {
  featureLevelOfThisBuild,
  features,
  hasFeature,
} from '../../../src/core/model/control-row.ts';

describe('feature levels', () => {
  test('include their own feature and all earlier ones', () => {
    expect(hasFeature(features.baseline, 'elasticity')).toBe(false);
    expect(hasFeature(features.elasticity, 'elasticity')).toBe(true);
    expect(hasFeature(features.elasticity, 'baseline')).toBe(true);
  });

  test('are highest in the current build', () => {
    expect(featureLevelOfThisBuild).toBe(Math.max(...Object.values(features)));
  });
});
