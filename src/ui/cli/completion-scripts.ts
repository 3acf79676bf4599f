// The completion scripts for each shell, and the lines that they read from `dsys completion SHELL --line`:
// first `files` if the shell should offer files too, else `words`; then one line for each candidate. The
// scripts know no commands, so an installed script stays correct when dsys is upgraded.

import type { Candidate, Completion } from './completion.ts';

export const shells = ['bash', 'zsh', 'fish'] as const;
type Shell = (typeof shells)[number];

/**
 * The script for bash. It also works with bash 3.2 of macOS, which lacks mapfile and compopt and so offers
 * no files.
 */
const bash = `# Tab completion for dsys. In ~/.bashrc: eval "$(dsys completion bash)"
_dsys() {
  local kind word
  COMPREPLY=()
  {
    read -r kind
    while IFS= read -r word; do COMPREPLY+=("$word"); done
  } < <("\${1/#\\~/$HOME}" completion bash --line="\${COMP_LINE:0:COMP_POINT}" 2>/dev/null)
  if [[ $kind == files ]]; then compopt -o default 2>/dev/null; fi
  return 0
}
complete -F _dsys dsys`;

const zsh = `#compdef dsys
# Tab completion for dsys. In ~/.zshrc, after compinit: eval "$(dsys completion zsh)"
_dsys() {
  local line="\${words[1,CURRENT-1]} $PREFIX" result=1
  local -a lines=("\${(@f)$(\${~words[1]} completion zsh --line="$line" 2>/dev/null)}")
  local -a candidates=("\${(@)lines[2,-1]}")
  _describe value candidates && result=0
  if [[ $lines[1] == files ]]; then
    compset -P '--[^=]#='
    _files && result=0
  fi
  return result
}
if [[ $funcstack[1] == _dsys ]]; then _dsys "$@"; else compdef _dsys dsys; fi`;

const fish = `# Tab completion for dsys. Save it as ~/.config/fish/completions/dsys.fish
function __dsys_complete
    set -l words (commandline -opc)
    set -l token (commandline -ct)
    set -l line (string join ' ' -- (string escape -- $words) "$token")
    set -l lines ($words[1] completion fish --line="$line" 2>/dev/null)
    string join \\n -- $lines[2..-1]
    if test "$lines[1]" = files
        set -l flag (string match -r -- '^--[^=]*=' "$token")
        set -l path (string replace -r -- '^--[^=]*=' '' "$token")
        string join \\n -- "$flag"(__fish_complete_path "$path")
    end
end
complete -c dsys -f -a '(__dsys_complete)'`;

export const scripts: Readonly<Record<Shell, string>> = { bash, zsh, fish };

const formats: Readonly<Record<Shell, (candidate: Candidate) => string>> = {
  // bash replaces only what follows the equals sign.
  bash: ({ word }) => word.replace(/^--[^=]*=/, ''),
  zsh: ({ word, description }) => (description ? `${word}:${description}` : word),
  fish: ({ word, description }) => (description ? `${word}\t${description}` : word),
};

export function candidateLines(shell: Shell, { candidates, files }: Completion): readonly string[] {
  return [files ? 'files' : 'words', ...candidates.map(formats[shell])];
}
