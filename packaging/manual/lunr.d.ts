// The part of Lunr 2 that manual.ts uses.

declare function lunr(configure: (builder: lunr.Builder) => void): lunr.Index;

declare namespace lunr {
  class Token {
    constructor(text: string);
  }
  type Filter = (token: Token) => Token | undefined;
  const stemmer: Filter;
  const stopWordFilter: Filter;
  const tokenizer: { (text: string): Token[]; separator: RegExp };

  interface Builder {
    pipeline: { remove(filter: Filter): void };
    field(name: string, options?: { boost: number }): void;
    add(document: { id: number }, options: { boost: number }): void;
  }
  interface TermOptions {
    presence: number;
    wildcard?: number;
    usePipeline?: boolean;
  }
  class Query {
    static presence: { REQUIRED: number };
    static wildcard: { TRAILING: number };
    term(words: string | string[], options: TermOptions): void;
  }
  interface Index {
    query(build: (query: Query) => void): { ref: string; matchData: { metadata: object } }[];
  }
}
