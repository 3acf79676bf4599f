// The page's position on the timeline. The position advances during playback, stays fixed during a pause, or
// follows a live cluster.

export interface Range {
  readonly start: number;
  readonly end: number;
}

/**
 * How far the playhead stays behind a live cluster, because the events of different nodes arrive a little
 * late.
 */
const liveDelayMs = 600;
/** How far the playhead may fall behind a live cluster, as in a background tab, before it jumps ahead. */
const behindMsMax = 2500;

export class Playhead {
  t = 0;
  speed = 1;
  isPlaying = false;
  isFollowing = false;

  /** Time passes. Returns true if the playhead has moved. */
  advance(elapsedMs: number, { start, end }: Range): boolean {
    const before = this.t;
    if (this.isFollowing) {
      const goal = Math.max(start, end - liveDelayMs);
      const isFar = goal - this.t > behindMsMax || this.t > goal + liveDelayMs;
      // Catch up by playing a little faster or slower instead of jumping.
      const pace = 1 + Math.max(-0.5, Math.min(0.5, (goal - this.t) / 1000));
      this.t = isFar ? goal : Math.min(end, this.t + elapsedMs * pace);
    } else if (this.isPlaying) {
      this.t = Math.min(end, this.t + elapsedMs * this.speed);
      if (this.t >= end) this.isPlaying = false;
    }
    this.t = Math.max(start, this.t);
    return this.t !== before;
  }

  follow(): void {
    this.isFollowing = true;
    this.isPlaying = false;
  }

  /** Jumps to a time. This stops following a live cluster, but does not stop playback. */
  seek(t: number, { start, end }: Range): void {
    this.t = Math.max(start, Math.min(end, t));
    this.isFollowing = false;
  }

  /** Plays or pauses. At the end, it plays again from the start. */
  toggle(range: Range): void {
    const isMoving = this.isPlaying || this.isFollowing;
    this.isFollowing = false;
    this.isPlaying = !isMoving;
    if (this.isPlaying && this.t >= range.end) this.t = range.start;
  }
}
