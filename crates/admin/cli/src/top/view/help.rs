//! The help overlay, which explains keys and symbols.

use ratatui::Frame;
use ratatui::layout::{Constraint, Flex, Layout, Rect};
use ratatui::widgets::{Block, Clear, Paragraph};

const TEXT: &str = "\
q, Esc, Ctrl-C   quit
tab, right       next pane; shift-tab, left: previous pane
up, down, k, j   select a row, or scroll the alerts
s                nodes: by promotion, health, lag, busy workers, traffic
                 lanes: by depth, age, rate, name
p                pause or resume
h, ?             this help

lag         how many entries a node is behind the committed log
round trip  from the responding node
CPU         usage of the node's process; 100 % is one processor
transfers   uploads and downloads in progress
depth       events that are ready, waiting, blocked or in progress
alerts      ! failing   ~ may fail soon
-           unknown: a node's own figures require its CA and a login
            that is valid on every node";

pub(super) fn draw(frame: &mut Frame<'_>, area: Rect) {
    let lines = TEXT.lines().count() + 2;
    let columns = TEXT.lines().map(str::len).max().unwrap_or(0) + 4;
    let fitted = |length: usize| Constraint::Max(u16::try_from(length).unwrap_or(u16::MAX));
    let [column] = Layout::horizontal([fitted(columns)]).flex(Flex::Center).areas(area);
    let [place] = Layout::vertical([fitted(lines)]).flex(Flex::Center).areas(column);
    frame.render_widget(Clear, place);
    frame.render_widget(Paragraph::new(TEXT).block(Block::bordered().title(" help ")), place);
}
