/** A queue. The method shift of a long array costs a tenth of the time of a small message. */
export class Fifo<T> {
  #arriving: T[] = [];
  #leaving: T[] = []; // the first one last

  get length(): number {
    return this.#arriving.length + this.#leaving.length;
  }

  push(value: T): void {
    this.#arriving.push(value);
  }

  shift(): T | undefined {
    if (this.#leaving.length === 0) [this.#leaving, this.#arriving] = [this.#arriving.reverse(), this.#leaving];
    return this.#leaving.pop();
  }

  findLast(matches: (value: T) => boolean): T | undefined {
    return this.#arriving.findLast(matches) ?? this.#leaving.find(matches);
  }
}
